# A primary, two replicas and tanist, for a first try. In this folder of a clone:
#
#   docker compose up --detach --wait
#   docker compose exec tanist tanist status
#   docker compose kill pg1        # a replica takes over
#   docker compose start pg1       # the old primary returns as a replica
#
# The first start makes random passwords, unless the variables below name them. The section "Container" of doc/install.md has more.

x-node: &node
  build:
    context: compose
  user: postgres
  entrypoint: ["bash", "/compose/node.sh"]
  read_only: true
  tmpfs: ["/tmp", "/run/postgresql"]
  stop_grace_period: 30s
  cap_drop: ["ALL"]
  security_opt: ["no-new-privileges:true"]
  healthcheck:
    # tanist can reach the node, and repairs a server that has not started.
    test: ["CMD", "test", "-s", "/tmp/sshd.pid"]
    interval: 2s
    retries: 150

services:
  secrets:
    build:
      context: compose
    entrypoint: ["bash", "/compose/secrets.sh"]
    environment:
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:-}
      MONITOR_PASSWORD: ${MONITOR_PASSWORD:-}
      REPLICATION_PASSWORD: ${REPLICATION_PASSWORD:-}
    volumes:
      - ./compose:/compose:ro
      - secrets:/secrets
    network_mode: none

  pg1:
    <<: *node
    volumes:
      - ./compose:/compose:ro
      - secrets:/secrets:ro
      - pg1-home:/var/lib/postgresql
      - pg1:/var/lib/postgresql/data
    depends_on:
      secrets:
        condition: service_completed_successfully

  pg2:
    <<: *node
    environment:
      PRIMARY_HOST: pg1
    volumes:
      - ./compose:/compose:ro
      - secrets:/secrets:ro
      - pg2-home:/var/lib/postgresql
      - pg2:/var/lib/postgresql/data
    depends_on:
      pg1:
        condition: service_healthy

  pg3:
    <<: *node
    environment:
      PRIMARY_HOST: pg1
    volumes:
      - ./compose:/compose:ro
      - secrets:/secrets:ro
      - pg3-home:/var/lib/postgresql
      - pg3:/var/lib/postgresql/data
    depends_on:
      pg1:
        condition: service_healthy

  tanist:
    build:
      context: ../..
      dockerfile: contrib/container/Dockerfile
    environment:
      FAILOVER_MODE: ${FAILOVER_MODE:-automatic}
    ports:
      - "127.0.0.1:6432:6432"
      - "127.0.0.1:8432:8432"
    volumes:
      - ./compose:/etc/tanist:ro
      - secrets:/secrets:ro
      - state:/var/lib/tanist
    read_only: true
    # Longer than stop_delay and stop_timeout together.
    stop_grace_period: 30s
    cap_drop: ["ALL"]
    security_opt: ["no-new-privileges:true"]
    healthcheck:
      # 6: clients cannot write. A restart would not help them.
      test: ["CMD-SHELL", "tanist status >/dev/null || [ $$? = 6 ]"]
      interval: 10s
    depends_on:
      pg2:
        condition: service_healthy
      pg3:
        condition: service_healthy

volumes:
  pg1:
  pg2:
  pg3:
  pg1-home:
  pg2-home:
  pg3-home:
  secrets:
  state:
