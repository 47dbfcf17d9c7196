# docker build --file Containerfile --tag growler .      (or podman build)
FROM docker.io/library/rust:1.95-bookworm AS build
WORKDIR /source
COPY . .
RUN cargo build --release --locked --package growler
RUN tools/release/notices.py "$(rustc --print host-tuple)" /notices

# Growler gets a role's credentials from the AWS CLI. That of bookworm is too old for EKS Pod Identity.
# Cluster files reach their hosts with ssh.
FROM docker.io/library/debian:trixie-slim
RUN apt-get update \
    && apt-get install --yes --no-install-recommends awscli ca-certificates openssh-client tini \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 10001 growler \
    && useradd --uid 10001 --gid 10001 --create-home growler
COPY --from=build /source/target/release/growler /usr/local/bin/growler
COPY LICENSE /usr/share/doc/growler/
COPY --from=build /notices /usr/share/doc/growler/notices
# By number, so that Kubernetes can verify `runAsNonRoot`.
USER 10001:10001
WORKDIR /home/growler
# tini reaps the orphans of killed nodes. It passes SIGTERM to growler alone, which then heals, deletes its tables and reports.
ENTRYPOINT ["tini", "--", "growler"]
CMD ["--help"]
