# A node of compose.yaml: PostgreSQL, and an sshd through which tanist stops, starts and rewinds it.
FROM postgres:17
RUN apt-get update \
    && apt-get install -y --no-install-recommends openssh-server \
    && rm -rf /var/lib/apt/lists/* /etc/ssh/ssh_host_*
