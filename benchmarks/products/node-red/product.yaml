name: Node-RED
version: 4.1.18
front: node-red
ready: curl localhost:1880/flows
commands:
  write:
    visitor/flow: |
      curl --json "{\"label\": \"$$ID\", \"nodes\": []}" localhost:1880/flow
  read:
    visitor/flow: curl localhost:1880/flows
