# An image with the Debian package. From the top of a clone:
#
#   docker build -f contrib/container/Dockerfile -t tanist .
#
# It reads /etc/tanist/tanist.conf (mount your own), logs to stderr, and keeps the journal in /var/lib/tanist, which needs a volume.
FROM debian:12-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends make && rm -rf /var/lib/apt/lists/*
WORKDIR /src
COPY . .
RUN make deb

FROM debian:12-slim
COPY --from=build /src/build/deb/tanist_*.deb /tmp/
# The number of the user is fixed, so that volumes and Kubernetes can name it.
# The certificate authorities verify managed services, and node_command needs ssh.
RUN groupadd --system --gid 6432 tanist \
    && useradd --system --uid 6432 --gid 6432 --home-dir /var/lib/tanist --shell /usr/sbin/nologin tanist \
    && apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates openssh-client systemd-standalone-sysusers /tmp/tanist_*.deb \
    && rm -rf /var/lib/apt/lists/* /tmp/tanist_*.deb \
    && install -d -o tanist -g tanist -m 700 /var/lib/tanist
COPY contrib/container/tanist.conf /etc/tanist/tanist.conf
USER 6432
VOLUME /var/lib/tanist
EXPOSE 6432 8432
ENTRYPOINT ["tanist"]
CMD ["serve"]
