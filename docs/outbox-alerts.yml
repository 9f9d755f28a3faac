# Prometheus alerts for disqo-outbox. Scrape the address in its --http with the job name disqo-outbox.
groups:
  - name: disqo-outbox
    rules:
      - alert: DisqoOutboxIsLate
        expr: max by (job) (disqo_outbox_oldest_row_age_seconds) > 60
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "A row has waited in the outbox for {{ $value | humanizeDuration }}"
          description: "The cluster is down, or a queue or group is paused or full. The relay's log and the column error say which. The rows are kept."
      - alert: DisqoOutboxHasNoRelay
        expr: absent(disqo_outbox_active{job="disqo-outbox"} == 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No relay is sending the rows of the outbox"
          description: "No relay is running, or none can reach both the database and the cluster. Read the log of disqo-outbox."
      - alert: DisqoOutboxIsUnreadable
        expr: disqo_outbox_database_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The relay {{ $labels.instance }} cannot read the outbox"
          description: "The database is down, a permission is missing, or row-level security hides rows. The relay's /healthz says which."
      - alert: DisqoOutboxRowsFailed
        expr: max by (job) (disqo_outbox_failed_rows) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The broker will never accept {{ $value }} rows of the outbox"
          description: "Read the column error of the rows that have failed. Correct them and set failed to false, or delete them."
