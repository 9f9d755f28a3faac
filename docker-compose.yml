# A cluster of three nodes on this machine. See docs/operate/cluster.md, and .env.example for the optional settings.
#
#     docker compose up         # or docker-compose, from 1.29 on
#     docker compose down       # keeps the jobs; down -v deletes them
x-node: &node
  image: ${DISQO_IMAGE:-disqo}
  # The cluster bus is not published, so it needs no secret: whoever reaches it also reaches the port for clients, which
  # has no password. If you add --requirepass, set DISQO_CLUSTER_SECRET too.
  command:
    - --appendonly
    - "yes"
    - --join
    - disqo
    - --sentinel-port
    - "26379"
    - --beanstalk-port
    - "11300"
    - --cluster-protected-mode
    - "no"
    - --cluster-secret
    - "${DISQO_CLUSTER_SECRET:-}"
  networks:
    default:
      aliases: [disqo] # one host name for all nodes
  # A node is healthy when it has loaded its jobs and joined the others. up --wait waits for that.
  healthcheck:
    test: ["CMD", "/disqo", "--readycheck", "/etc/disqo.conf"]
    interval: 5s
    timeout: 5s
    start_period: 30s
    retries: 6
  restart: unless-stopped
  stop_grace_period: 660s # a stop usually takes seconds, but waits up to ten minutes for a command on a very long list
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# Each node has ports for clients, HTTP, Sentinel and beanstalkd's protocol. They are published on this machine only,
# as there is no password.
services:
  disqo1:
    <<: *node
    build: . # for all three
    ports:
      - "127.0.0.1:${DISQO_PORTS:-7711}:7711"
      - "127.0.0.1:${DISQO_HTTP_PORTS:-8711}:8711"
      - "127.0.0.1:${DISQO_SENTINEL_PORTS:-26379}:26379"
      - "127.0.0.1:${DISQO_BEANSTALK_PORTS:-11300}:11300"
    volumes: ["data1:/data"]
  disqo2:
    <<: *node
    ports:
      - "127.0.0.1:${DISQO_PORTS:-7712}:7711"
      - "127.0.0.1:${DISQO_HTTP_PORTS:-8712}:8711"
      - "127.0.0.1:${DISQO_SENTINEL_PORTS:-26380}:26379"
      - "127.0.0.1:${DISQO_BEANSTALK_PORTS:-11301}:11300"
    volumes: ["data2:/data"]
  disqo3:
    <<: *node
    ports:
      - "127.0.0.1:${DISQO_PORTS:-7713}:7711"
      - "127.0.0.1:${DISQO_HTTP_PORTS:-8713}:8711"
      - "127.0.0.1:${DISQO_SENTINEL_PORTS:-26381}:26379"
      - "127.0.0.1:${DISQO_BEANSTALK_PORTS:-11302}:11300"
    volumes: ["data3:/data"]

volumes:
  data1:
  data2:
  data3:
