# One image for nodes and sample backends. It runs the same build as the npm package.

FROM node:26-bookworm-slim AS pnpm
WORKDIR /opt/flotilla
COPY package.json pnpm-lock.yaml pnpm-workspace.yaml ./
# The setup script of a clone downloads pnpm and checks its hash. Node.js is that of the base image.
COPY scripts/bootstrap.mjs scripts/dashboard.mjs scripts/hashes.json scripts/lock.mjs scripts/
ENV FLOTILLA_NODEJS=/usr/local/bin/node \
    PATH=/opt/flotilla/.tools/bin:$PATH
RUN node scripts/bootstrap.mjs pnpm

FROM pnpm AS build
# Copy the manifests first, so that the dependency layer is rebuilt only when they change.
COPY packages/cli/package.json packages/cli/
COPY packages/controlplane/package.json packages/controlplane/
COPY packages/dashboard/package.json packages/dashboard/
COPY packages/dataplane/package.json packages/dataplane/
COPY packages/importer/package.json packages/importer/
COPY packages/kubernetes/package.json packages/kubernetes/
COPY packages/native/package.json packages/native/
COPY packages/node/package.json packages/node/
COPY packages/raft/package.json packages/raft/
COPY packages/shared/package.json packages/shared/
COPY packages/simulator/package.json packages/simulator/
COPY packages/steering/package.json packages/steering/
COPY packages/store/package.json packages/store/
COPY test/package.json test/
COPY bench/package.json bench/
RUN pnpm install --prod --frozen-lockfile --ignore-scripts --reporter=append-only --filter '@flotilla/cli...'
# The build context has just enough of .git to find the commit that nodes report.
COPY . ./
# COPY keeps the modes of the sources, and a strict umask would hide them from the user that runs the node. The command
# fails if the base image has a Node.js with a known flaw.
RUN node packages/cli/src/main.ts --help >/dev/null \
 && node scripts/build.mjs \
 && cp -r --parents LICENSE deploy/compose deploy/flotilla dist \
 && chmod -R go+rX dist

# The libraries that are not bundled.
FROM pnpm AS libraries
RUN pnpm install --prod --frozen-lockfile --ignore-scripts --reporter=append-only --config.node-linker=hoisted

# The service `demo` of docker-compose.yml. `npm start` and `./flotilla` work in it as they do in a clone. It runs as
# root, so that readers can install the other programs that an example uses.
FROM node:26-bookworm-slim AS demo
RUN apt-get update && apt-get install -y --no-install-recommends curl nano openssl
ENV NODE_COMPILE_CACHE=/var/cache/flotilla \
    NPM_CONFIG_UPDATE_NOTIFIER=false \
    LANG=C.UTF-8
WORKDIR /demo
COPY deploy/flotilla ./
RUN chmod 755 flotilla && cp flotilla /usr/local/bin/ \
 && echo '{ "type": "module", "scripts": { "start": "exec ./flotilla demo" } }' >package.json
COPY --from=libraries /opt/flotilla/node_modules /opt/flotilla/node_modules
COPY --from=build /opt/flotilla/dist /opt/flotilla

FROM node:26-bookworm-slim
# Without nft, open connections break when a virtual address moves.
RUN apt-get update \
 && apt-get install -y --no-install-recommends nftables \
 && rm -rf /var/lib/apt/lists/*
# libuv reads this only at startup. A larger pool keeps LevelDB's fsyncs from queuing behind DNS and file reads.
ENV NODE_ENV=production \
    UV_THREADPOOL_SIZE=16 \
    NODE_COMPILE_CACHE=/var/cache/flotilla \
    FLOTILLA_DATA_DIR=/var/lib/flotilla
COPY --from=libraries /opt/flotilla/node_modules /opt/flotilla/node_modules
COPY --from=build /opt/flotilla/dist /opt/flotilla
# Fill the compile cache, which is specific to the user and to V8's flags. The worker threads load their code with more
# flags, which the files in packages/node/src/threads set. Here they fail after loading, because they have no
# settings. The Helm chart runs the image as root, so both users get a cache.
RUN install -m 755 /opt/flotilla/deploy/flotilla /usr/local/bin/ \
 && install -d -o node -g node /var/lib/flotilla \
 && install -d -m 1777 /var/cache/flotilla \
 && cd /opt/flotilla/packages \
 && flags='--single-threaded-gc --no-allocation-site-pretenuring --expose-gc --compaction-max-evacuated-bytes-mb=1' \
 && node --single-threaded-gc cli/src/main.js --help >/dev/null \
 && load="Promise.allSettled(['control', 'proxy'].map((name) => import('./node/src/threads/' + name + '-thread.js')))" \
 && node $flags -e "v8.setFlagsFromString('--semi-space-growth-factor=1'); new worker_threads.Worker(process.argv[1], { eval: true })" "$load" \
 && for cache in /var/cache/flotilla/*-0; do cp -r "$cache" "${cache%0}$(id -u node)" && chown -R node: "${cache%0}$(id -u node)"; done
USER node
WORKDIR /var/lib/flotilla
EXPOSE 7400 7500 8080
STOPSIGNAL SIGTERM
# /live checks that the process works. docker-compose.yml uses /ready, which checks whether it should get traffic.
HEALTHCHECK --interval=10s --timeout=3s --start-period=30s --retries=3 \
  CMD ["node", "/opt/flotilla/deploy/healthcheck.mjs", "/live"]
# The process is PID 1 and handles its signals itself.
# The launcher script explains the flags.
ENTRYPOINT ["node", "--single-threaded-gc", "--disable-sigusr1", "/opt/flotilla/packages/cli/src/main.js"]
CMD ["node"]
