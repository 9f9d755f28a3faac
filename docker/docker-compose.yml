# A cluster that can scale. Its ports change at each start, and `down` leaves its jobs behind. See docs/operate/cluster.md.
#
# To use this file, put these lines into the .env at the top of the repository, beside DISQO_CLUSTER_SECRET:
#
#     COMPOSE_FILE=docker/docker-compose.yml    # append :docker-compose.override.yml if you have that file
#     COMPOSE_PROJECT_NAME=disqo                # the first part of the containers' names
#
# Then, at the top of the repository:
#
#     docker compose up -d --force-recreate     # or docker-compose, from 1.29 on
#     docker compose up -d --scale disqo=5      # five nodes
services:
  disqo:
    image: ${DISQO_IMAGE:-disqo}
    build: ..
    scale: 3
    command:
      - --appendonly
      - "yes"
      - --join
      - disqo
      - --beanstalk-port
      - "11300"
      - --cluster-secret
      - "${DISQO_CLUSTER_SECRET:?set it in .env, as the first lines of docker/docker-compose.yml say}"
    # Each container takes a free port of the range, on this machine only: there
    # is no password. Set one before you publish it to others.
    ports:
      - "127.0.0.1:${DISQO_PORTS:-7711-7720}:7711"
      - "127.0.0.1:${DISQO_HTTP_PORTS:-8711-8720}:8711" # dashboard, metrics, gateway
      - "127.0.0.1:${DISQO_BEANSTALK_PORTS:-11300-11309}:11300"
    # A node is healthy when it has loaded its jobs and joined the others. up --wait waits for that.
    healthcheck:
      test: ["CMD", "/disqo", "--readycheck", "/etc/disqo.conf"]
      interval: 10s
      timeout: 5s
      start_period: 30s
      retries: 3
    # A volume without a name: one for each container, which stays with it when it
    # is killed, restarted or replaced by a newer one; a name would be shared.
    volumes:
      - /data
    restart: unless-stopped
    stop_grace_period: 660s # a stop usually takes seconds, but waits up to ten minutes for a command on a very long list
    read_only: true
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
