# The reference cluster in containers: each directed link through real Toxiproxy, and straybit's own proxy behind it.
# Written by `straybit compose` from nodes/straybit_nodes/topology.py; change that, and write it again.
#
# After `straybit image` (or `make image`), start it, flip one bit on the way to a load balancer, and upload "hello":
#
#   docker compose up --wait
#   curl -s "$(docker compose port proxy 8474)/proxies/client:lb-1/toxics" \
#     -d '{"type": "bitflip", "stream": "upstream", "attributes": {"text": "hello", "bit": 0, "once": true}}'
#   curl -s -X PUT 127.0.0.1:2008/photos \
#     --next -X PUT 127.0.0.1:2008/photos/greeting -H 'Content-MD5: XUFAKrxLKna5cZ2REBfFkg==' -d hello
#
# The bytes no longer match their MD5, so the answer is BadDigest. Any S3 client works too, with any key and secret.
# `straybit cluster status` and `straybit restore` find this cluster, and `docker compose down -v` removes it.
#
# Nothing is published beyond 127.0.0.1. Every service talks on the network `cluster` alone, which leads nowhere else;
# `control` is there to publish ports: an engine does not publish those of an internal network.
# STRAYBIT_ACCESS_KEY and STRAYBIT_SECRET_KEY have clients sign with them, and with nothing else.
# STRAYBIT_S3_PORT, STRAYBIT_NET (three numbers of a /24), STRAYBIT_DEFENCES, STRAYBIT_TOKEN (of the control ports),
# STRAYBIT_IMAGE, STRAYBIT_BASE and STRAYBIT_TOXIPROXY_IMAGE replace what stands here.
name: straybit

x-labels: &labels
  straybit.run: ${STRAYBIT_RUN:-by-hand}
  straybit.owner: ${STRAYBIT_OWNER:-}

x-bounds: &bounds
  init: true # a process with the number 1 would ignore SIGTERM
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  labels: *labels
  logging:
    driver: json-file
    options: {max-size: 64m, max-file: "2"}

x-ours: &ours
  <<: *bounds
  image: ${STRAYBIT_IMAGE:-straybit:0.5.0}
  pull_policy: never # it is made here, by `straybit image` or `make image`
  read_only: true
  tmpfs: [/tmp]
  mem_limit: 512m
  pids_limit: 64
  environment:
    STRAYBIT_TOPOLOGY: '{"regions":[{"name":"eu","servers":3,"balancers":1},{"name":"us","servers":5,"balancers":2}],"storage":true}'
    STRAYBIT_NET: ${STRAYBIT_NET:-10.208.0}
    STRAYBIT_TOKEN: ${STRAYBIT_TOKEN:-}
    STRAYBIT_DEFENCES: ${STRAYBIT_DEFENCES:-all}
    STRAYBIT_SEED: ${STRAYBIT_SEED:-0}
    STRAYBIT_RULES: ${STRAYBIT_RULES:-}
    STRAYBIT_HELD: ${STRAYBIT_HELD:-false}
    STRAYBIT_TICKS: ${STRAYBIT_TICKS:-true}
    STRAYBIT_ACCESS_KEY: ${STRAYBIT_ACCESS_KEY:-}
    STRAYBIT_SECRET_KEY: ${STRAYBIT_SECRET_KEY:-}

x-node: &node
  <<: *ours
  depends_on: [toxiproxy, proxy]
  volumes: ["data:/data"]
  ports: ["127.0.0.1::8002"]

services:
  toxiproxy:
    <<: *bounds
    image: ${STRAYBIT_TOXIPROXY_IMAGE:-ghcr.io/shopify/toxiproxy:2.12.0}
    command: ["-host=0.0.0.0", "-config=/links.json"]
    configs: [{source: links, target: /links.json}]
    user: "65534:65534"
    environment: {LOG_LEVEL: error} # it has up to eight lines for a connection, and each request makes a dozen
    mem_limit: 512m
    pids_limit: 256
    ports: ["127.0.0.1::8474", "127.0.0.1:${STRAYBIT_S3_PORT:-2008}:20000", "127.0.0.1::20001", "127.0.0.1::20002"]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.2"}, control: {}}

  proxy:
    <<: *ours
    build:
      context: .
      dockerfile: nodes/Dockerfile
      network: none
      args:
        BASE: ${STRAYBIT_BASE:-python:3.11-slim-bookworm}
        VERSION: 0.5.0
    entrypoint: ["sh", "-c"]
    command:
      - python3 -P -m straybit_nodes links >/tmp/links.json &&
        exec python3 -P -m straybit_faults.proxy --host 0.0.0.0 --allow-host proxy --config /tmp/links.json
    volumes: ["data:/data:ro"] # keeps the volume mounted while all nodes are down
    ports: ["127.0.0.1::8474"]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.3"}, control: {}}

  storage-1:
    <<: *node
    command: [straybit_nodes, storage-1]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.11"}, control: {}}

  storage-2:
    <<: *node
    command: [straybit_nodes, storage-2]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.12"}, control: {}}

  storage-3:
    <<: *node
    command: [straybit_nodes, storage-3]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.13"}, control: {}}

  storage-4:
    <<: *node
    command: [straybit_nodes, storage-4]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.14"}, control: {}}

  storage-5:
    <<: *node
    command: [straybit_nodes, storage-5]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.15"}, control: {}}

  storage-6:
    <<: *node
    command: [straybit_nodes, storage-6]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.16"}, control: {}}

  storage-7:
    <<: *node
    command: [straybit_nodes, storage-7]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.17"}, control: {}}

  storage-8:
    <<: *node
    command: [straybit_nodes, storage-8]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.18"}, control: {}}

  gossip-1:
    <<: *node
    command: [straybit_nodes, gossip-1]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.19"}, control: {}}

  gossip-2:
    <<: *node
    command: [straybit_nodes, gossip-2]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.20"}, control: {}}

  gossip-3:
    <<: *node
    command: [straybit_nodes, gossip-3]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.21"}, control: {}}

  gossip-4:
    <<: *node
    command: [straybit_nodes, gossip-4]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.22"}, control: {}}

  gossip-5:
    <<: *node
    command: [straybit_nodes, gossip-5]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.23"}, control: {}}

  gossip-6:
    <<: *node
    command: [straybit_nodes, gossip-6]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.24"}, control: {}}

  gossip-7:
    <<: *node
    command: [straybit_nodes, gossip-7]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.25"}, control: {}}

  gossip-8:
    <<: *node
    command: [straybit_nodes, gossip-8]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.26"}, control: {}}

  lb-1:
    <<: *node
    command: [straybit_nodes, lb-1]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.27"}, control: {}}
    healthcheck: # a request through the whole cluster, from a shell: a Python would cost ten times as much
      test:
        - CMD
        - bash
        - -c
        - >-
          exec 3<>/dev/tcp/${STRAYBIT_NET:-10.208.0}.27/8000 &&
          printf 'GET / HTTP/1.1\r\nHost: probe\r\nConnection: close\r\n\r\n' >&3 &&
          read -r _ code _ <&3 && [[ $$code = 200 || $$code = 403 ]]
      interval: 5s
      timeout: 3s
      retries: 12
      disable: ${STRAYBIT_NO_HEALTHCHECK:-false} # a trial counts messages, and these would be among them

  lb-2:
    <<: *node
    command: [straybit_nodes, lb-2]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.28"}, control: {}}
    healthcheck: # a request through the whole cluster, from a shell: a Python would cost ten times as much
      test:
        - CMD
        - bash
        - -c
        - >-
          exec 3<>/dev/tcp/${STRAYBIT_NET:-10.208.0}.28/8000 &&
          printf 'GET / HTTP/1.1\r\nHost: probe\r\nConnection: close\r\n\r\n' >&3 &&
          read -r _ code _ <&3 && [[ $$code = 200 || $$code = 403 ]]
      interval: 5s
      timeout: 3s
      retries: 12
      disable: ${STRAYBIT_NO_HEALTHCHECK:-false} # a trial counts messages, and these would be among them

  lb-3:
    <<: *node
    command: [straybit_nodes, lb-3]
    networks: {cluster: {ipv4_address: "${STRAYBIT_NET:-10.208.0}.29"}, control: {}}
    healthcheck: # a request through the whole cluster, from a shell: a Python would cost ten times as much
      test:
        - CMD
        - bash
        - -c
        - >-
          exec 3<>/dev/tcp/${STRAYBIT_NET:-10.208.0}.29/8000 &&
          printf 'GET / HTTP/1.1\r\nHost: probe\r\nConnection: close\r\n\r\n' >&3 &&
          read -r _ code _ <&3 && [[ $$code = 200 || $$code = 403 ]]
      interval: 5s
      timeout: 3s
      retries: 12
      disable: ${STRAYBIT_NO_HEALTHCHECK:-false} # a trial counts messages, and these would be among them

networks:
  cluster:
    internal: true
    labels: *labels
    ipam: {config: [{subnet: "${STRAYBIT_NET:-10.208.0}.0/24"}]}
  control:
    labels: *labels
    driver_opts:
      com.docker.network.bridge.enable_icc: "false"
      com.docker.network.bridge.enable_ip_masquerade: "false"

volumes:
  data: # in memory, so that a busy disk does not look like a slow server; it lasts while any node or the proxy runs
    labels: *labels
    driver: local
    driver_opts: {type: tmpfs, device: tmpfs, o: "size=1g,mode=1777"}

configs:
  links: # what Toxiproxy is told; straybit's proxy makes the same links for itself, on the same ports
    content: |
      [
        {"name": "client:lb-1", "listen": "0.0.0.0:20000", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20000"},
        {"name": "client:lb-2", "listen": "0.0.0.0:20001", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20001"},
        {"name": "client:lb-3", "listen": "0.0.0.0:20002", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20002"},
        {"name": "storage-1:gossip-1", "listen": "0.0.0.0:20003", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20003"},
        {"name": "storage-1:storage-2", "listen": "0.0.0.0:20004", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20004"},
        {"name": "storage-1:storage-3", "listen": "0.0.0.0:20005", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20005"},
        {"name": "storage-2:gossip-2", "listen": "0.0.0.0:20006", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20006"},
        {"name": "storage-2:storage-1", "listen": "0.0.0.0:20007", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20007"},
        {"name": "storage-2:storage-3", "listen": "0.0.0.0:20008", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20008"},
        {"name": "storage-3:gossip-3", "listen": "0.0.0.0:20009", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20009"},
        {"name": "storage-3:storage-1", "listen": "0.0.0.0:20010", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20010"},
        {"name": "storage-3:storage-2", "listen": "0.0.0.0:20011", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20011"},
        {"name": "storage-4:gossip-4", "listen": "0.0.0.0:20012", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20012"},
        {"name": "storage-4:storage-5", "listen": "0.0.0.0:20013", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20013"},
        {"name": "storage-4:storage-6", "listen": "0.0.0.0:20014", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20014"},
        {"name": "storage-4:storage-7", "listen": "0.0.0.0:20015", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20015"},
        {"name": "storage-4:storage-8", "listen": "0.0.0.0:20016", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20016"},
        {"name": "storage-5:gossip-5", "listen": "0.0.0.0:20017", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20017"},
        {"name": "storage-5:storage-4", "listen": "0.0.0.0:20018", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20018"},
        {"name": "storage-5:storage-6", "listen": "0.0.0.0:20019", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20019"},
        {"name": "storage-5:storage-7", "listen": "0.0.0.0:20020", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20020"},
        {"name": "storage-5:storage-8", "listen": "0.0.0.0:20021", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20021"},
        {"name": "storage-6:gossip-6", "listen": "0.0.0.0:20022", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20022"},
        {"name": "storage-6:storage-4", "listen": "0.0.0.0:20023", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20023"},
        {"name": "storage-6:storage-5", "listen": "0.0.0.0:20024", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20024"},
        {"name": "storage-6:storage-7", "listen": "0.0.0.0:20025", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20025"},
        {"name": "storage-6:storage-8", "listen": "0.0.0.0:20026", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20026"},
        {"name": "storage-7:gossip-7", "listen": "0.0.0.0:20027", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20027"},
        {"name": "storage-7:storage-4", "listen": "0.0.0.0:20028", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20028"},
        {"name": "storage-7:storage-5", "listen": "0.0.0.0:20029", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20029"},
        {"name": "storage-7:storage-6", "listen": "0.0.0.0:20030", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20030"},
        {"name": "storage-7:storage-8", "listen": "0.0.0.0:20031", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20031"},
        {"name": "storage-8:gossip-8", "listen": "0.0.0.0:20032", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20032"},
        {"name": "storage-8:storage-4", "listen": "0.0.0.0:20033", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20033"},
        {"name": "storage-8:storage-5", "listen": "0.0.0.0:20034", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20034"},
        {"name": "storage-8:storage-6", "listen": "0.0.0.0:20035", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20035"},
        {"name": "storage-8:storage-7", "listen": "0.0.0.0:20036", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20036"},
        {"name": "gossip-1:gossip-2", "listen": "0.0.0.0:20037", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20037"},
        {"name": "gossip-1:gossip-3", "listen": "0.0.0.0:20038", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20038"},
        {"name": "gossip-1:gossip-4", "listen": "0.0.0.0:20039", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20039"},
        {"name": "gossip-1:gossip-5", "listen": "0.0.0.0:20040", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20040"},
        {"name": "gossip-1:gossip-6", "listen": "0.0.0.0:20041", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20041"},
        {"name": "gossip-1:gossip-7", "listen": "0.0.0.0:20042", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20042"},
        {"name": "gossip-1:gossip-8", "listen": "0.0.0.0:20043", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20043"},
        {"name": "gossip-1:lb-1", "listen": "0.0.0.0:20044", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20044"},
        {"name": "gossip-1:lb-2", "listen": "0.0.0.0:20045", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20045"},
        {"name": "gossip-1:lb-3", "listen": "0.0.0.0:20046", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20046"},
        {"name": "gossip-2:gossip-1", "listen": "0.0.0.0:20047", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20047"},
        {"name": "gossip-2:gossip-3", "listen": "0.0.0.0:20048", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20048"},
        {"name": "gossip-2:gossip-4", "listen": "0.0.0.0:20049", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20049"},
        {"name": "gossip-2:gossip-5", "listen": "0.0.0.0:20050", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20050"},
        {"name": "gossip-2:gossip-6", "listen": "0.0.0.0:20051", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20051"},
        {"name": "gossip-2:gossip-7", "listen": "0.0.0.0:20052", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20052"},
        {"name": "gossip-2:gossip-8", "listen": "0.0.0.0:20053", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20053"},
        {"name": "gossip-2:lb-1", "listen": "0.0.0.0:20054", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20054"},
        {"name": "gossip-2:lb-2", "listen": "0.0.0.0:20055", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20055"},
        {"name": "gossip-2:lb-3", "listen": "0.0.0.0:20056", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20056"},
        {"name": "gossip-3:gossip-1", "listen": "0.0.0.0:20057", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20057"},
        {"name": "gossip-3:gossip-2", "listen": "0.0.0.0:20058", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20058"},
        {"name": "gossip-3:gossip-4", "listen": "0.0.0.0:20059", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20059"},
        {"name": "gossip-3:gossip-5", "listen": "0.0.0.0:20060", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20060"},
        {"name": "gossip-3:gossip-6", "listen": "0.0.0.0:20061", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20061"},
        {"name": "gossip-3:gossip-7", "listen": "0.0.0.0:20062", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20062"},
        {"name": "gossip-3:gossip-8", "listen": "0.0.0.0:20063", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20063"},
        {"name": "gossip-3:lb-1", "listen": "0.0.0.0:20064", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20064"},
        {"name": "gossip-3:lb-2", "listen": "0.0.0.0:20065", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20065"},
        {"name": "gossip-3:lb-3", "listen": "0.0.0.0:20066", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20066"},
        {"name": "gossip-4:gossip-1", "listen": "0.0.0.0:20067", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20067"},
        {"name": "gossip-4:gossip-2", "listen": "0.0.0.0:20068", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20068"},
        {"name": "gossip-4:gossip-3", "listen": "0.0.0.0:20069", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20069"},
        {"name": "gossip-4:gossip-5", "listen": "0.0.0.0:20070", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20070"},
        {"name": "gossip-4:gossip-6", "listen": "0.0.0.0:20071", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20071"},
        {"name": "gossip-4:gossip-7", "listen": "0.0.0.0:20072", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20072"},
        {"name": "gossip-4:gossip-8", "listen": "0.0.0.0:20073", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20073"},
        {"name": "gossip-4:lb-1", "listen": "0.0.0.0:20074", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20074"},
        {"name": "gossip-4:lb-2", "listen": "0.0.0.0:20075", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20075"},
        {"name": "gossip-4:lb-3", "listen": "0.0.0.0:20076", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20076"},
        {"name": "gossip-5:gossip-1", "listen": "0.0.0.0:20077", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20077"},
        {"name": "gossip-5:gossip-2", "listen": "0.0.0.0:20078", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20078"},
        {"name": "gossip-5:gossip-3", "listen": "0.0.0.0:20079", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20079"},
        {"name": "gossip-5:gossip-4", "listen": "0.0.0.0:20080", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20080"},
        {"name": "gossip-5:gossip-6", "listen": "0.0.0.0:20081", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20081"},
        {"name": "gossip-5:gossip-7", "listen": "0.0.0.0:20082", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20082"},
        {"name": "gossip-5:gossip-8", "listen": "0.0.0.0:20083", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20083"},
        {"name": "gossip-5:lb-1", "listen": "0.0.0.0:20084", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20084"},
        {"name": "gossip-5:lb-2", "listen": "0.0.0.0:20085", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20085"},
        {"name": "gossip-5:lb-3", "listen": "0.0.0.0:20086", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20086"},
        {"name": "gossip-6:gossip-1", "listen": "0.0.0.0:20087", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20087"},
        {"name": "gossip-6:gossip-2", "listen": "0.0.0.0:20088", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20088"},
        {"name": "gossip-6:gossip-3", "listen": "0.0.0.0:20089", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20089"},
        {"name": "gossip-6:gossip-4", "listen": "0.0.0.0:20090", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20090"},
        {"name": "gossip-6:gossip-5", "listen": "0.0.0.0:20091", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20091"},
        {"name": "gossip-6:gossip-7", "listen": "0.0.0.0:20092", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20092"},
        {"name": "gossip-6:gossip-8", "listen": "0.0.0.0:20093", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20093"},
        {"name": "gossip-6:lb-1", "listen": "0.0.0.0:20094", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20094"},
        {"name": "gossip-6:lb-2", "listen": "0.0.0.0:20095", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20095"},
        {"name": "gossip-6:lb-3", "listen": "0.0.0.0:20096", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20096"},
        {"name": "gossip-7:gossip-1", "listen": "0.0.0.0:20097", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20097"},
        {"name": "gossip-7:gossip-2", "listen": "0.0.0.0:20098", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20098"},
        {"name": "gossip-7:gossip-3", "listen": "0.0.0.0:20099", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20099"},
        {"name": "gossip-7:gossip-4", "listen": "0.0.0.0:20100", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20100"},
        {"name": "gossip-7:gossip-5", "listen": "0.0.0.0:20101", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20101"},
        {"name": "gossip-7:gossip-6", "listen": "0.0.0.0:20102", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20102"},
        {"name": "gossip-7:gossip-8", "listen": "0.0.0.0:20103", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20103"},
        {"name": "gossip-7:lb-1", "listen": "0.0.0.0:20104", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20104"},
        {"name": "gossip-7:lb-2", "listen": "0.0.0.0:20105", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20105"},
        {"name": "gossip-7:lb-3", "listen": "0.0.0.0:20106", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20106"},
        {"name": "gossip-8:gossip-1", "listen": "0.0.0.0:20107", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20107"},
        {"name": "gossip-8:gossip-2", "listen": "0.0.0.0:20108", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20108"},
        {"name": "gossip-8:gossip-3", "listen": "0.0.0.0:20109", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20109"},
        {"name": "gossip-8:gossip-4", "listen": "0.0.0.0:20110", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20110"},
        {"name": "gossip-8:gossip-5", "listen": "0.0.0.0:20111", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20111"},
        {"name": "gossip-8:gossip-6", "listen": "0.0.0.0:20112", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20112"},
        {"name": "gossip-8:gossip-7", "listen": "0.0.0.0:20113", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20113"},
        {"name": "gossip-8:lb-1", "listen": "0.0.0.0:20114", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20114"},
        {"name": "gossip-8:lb-2", "listen": "0.0.0.0:20115", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20115"},
        {"name": "gossip-8:lb-3", "listen": "0.0.0.0:20116", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20116"},
        {"name": "lb-1:gossip-1", "listen": "0.0.0.0:20117", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20117"},
        {"name": "lb-1:gossip-2", "listen": "0.0.0.0:20118", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20118"},
        {"name": "lb-1:gossip-3", "listen": "0.0.0.0:20119", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20119"},
        {"name": "lb-1:gossip-4", "listen": "0.0.0.0:20120", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20120"},
        {"name": "lb-1:gossip-5", "listen": "0.0.0.0:20121", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20121"},
        {"name": "lb-1:gossip-6", "listen": "0.0.0.0:20122", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20122"},
        {"name": "lb-1:gossip-7", "listen": "0.0.0.0:20123", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20123"},
        {"name": "lb-1:gossip-8", "listen": "0.0.0.0:20124", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20124"},
        {"name": "lb-1:lb-2", "listen": "0.0.0.0:20125", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20125"},
        {"name": "lb-1:lb-3", "listen": "0.0.0.0:20126", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20126"},
        {"name": "lb-1:storage-1", "listen": "0.0.0.0:20127", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20127"},
        {"name": "lb-1:storage-2", "listen": "0.0.0.0:20128", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20128"},
        {"name": "lb-1:storage-3", "listen": "0.0.0.0:20129", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20129"},
        {"name": "lb-2:gossip-1", "listen": "0.0.0.0:20130", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20130"},
        {"name": "lb-2:gossip-2", "listen": "0.0.0.0:20131", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20131"},
        {"name": "lb-2:gossip-3", "listen": "0.0.0.0:20132", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20132"},
        {"name": "lb-2:gossip-4", "listen": "0.0.0.0:20133", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20133"},
        {"name": "lb-2:gossip-5", "listen": "0.0.0.0:20134", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20134"},
        {"name": "lb-2:gossip-6", "listen": "0.0.0.0:20135", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20135"},
        {"name": "lb-2:gossip-7", "listen": "0.0.0.0:20136", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20136"},
        {"name": "lb-2:gossip-8", "listen": "0.0.0.0:20137", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20137"},
        {"name": "lb-2:lb-1", "listen": "0.0.0.0:20138", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20138"},
        {"name": "lb-2:lb-3", "listen": "0.0.0.0:20139", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20139"},
        {"name": "lb-2:storage-4", "listen": "0.0.0.0:20140", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20140"},
        {"name": "lb-2:storage-5", "listen": "0.0.0.0:20141", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20141"},
        {"name": "lb-2:storage-6", "listen": "0.0.0.0:20142", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20142"},
        {"name": "lb-2:storage-7", "listen": "0.0.0.0:20143", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20143"},
        {"name": "lb-2:storage-8", "listen": "0.0.0.0:20144", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20144"},
        {"name": "lb-3:gossip-1", "listen": "0.0.0.0:20145", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20145"},
        {"name": "lb-3:gossip-2", "listen": "0.0.0.0:20146", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20146"},
        {"name": "lb-3:gossip-3", "listen": "0.0.0.0:20147", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20147"},
        {"name": "lb-3:gossip-4", "listen": "0.0.0.0:20148", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20148"},
        {"name": "lb-3:gossip-5", "listen": "0.0.0.0:20149", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20149"},
        {"name": "lb-3:gossip-6", "listen": "0.0.0.0:20150", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20150"},
        {"name": "lb-3:gossip-7", "listen": "0.0.0.0:20151", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20151"},
        {"name": "lb-3:gossip-8", "listen": "0.0.0.0:20152", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20152"},
        {"name": "lb-3:lb-1", "listen": "0.0.0.0:20153", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20153"},
        {"name": "lb-3:lb-2", "listen": "0.0.0.0:20154", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20154"},
        {"name": "lb-3:storage-4", "listen": "0.0.0.0:20155", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20155"},
        {"name": "lb-3:storage-5", "listen": "0.0.0.0:20156", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20156"},
        {"name": "lb-3:storage-6", "listen": "0.0.0.0:20157", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20157"},
        {"name": "lb-3:storage-7", "listen": "0.0.0.0:20158", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20158"},
        {"name": "lb-3:storage-8", "listen": "0.0.0.0:20159", "upstream": "${STRAYBIT_NET:-10.208.0}.3:20159"}
      ]
