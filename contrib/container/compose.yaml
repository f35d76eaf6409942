# A primary, a replica and tanist. From the top of a clone:
#
#   export POSTGRES_PASSWORD=... MONITOR_PASSWORD=... REPLICATION_PASSWORD=...
#   docker compose -f contrib/container/compose.yaml up
#   psql -h 127.0.0.1 -p 6432 -U postgres

services:
  pg1:
    image: postgres:17
    environment:
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?}
      MONITOR_PASSWORD: ${MONITOR_PASSWORD:?}
      REPLICATION_PASSWORD: ${REPLICATION_PASSWORD:?}
    volumes:
      - pg1:/var/lib/postgresql/data
      - ./primary.sh:/docker-entrypoint-initdb.d/primary.sh:ro
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "postgres"]
      interval: 2s
      retries: 30

  pg2:
    image: postgres:17
    user: postgres
    entrypoint: ["bash", "/replica.sh"]
    environment:
      PRIMARY_HOST: pg1
      REPLICATION_PASSWORD: ${REPLICATION_PASSWORD:?}
    volumes:
      - pg2:/var/lib/postgresql/data
      - ./replica.sh:/replica.sh:ro
    depends_on:
      pg1:
        condition: service_healthy

  tanist:
    build:
      context: ../..
      dockerfile: contrib/container/Dockerfile
    environment:
      PGPASSWORD: ${MONITOR_PASSWORD:?}
    ports:
      - "127.0.0.1:6432:6432"
      - "127.0.0.1:8432:8432"
    volumes:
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
      pg1:
        condition: service_healthy

volumes:
  pg1:
  pg2:
  state:
