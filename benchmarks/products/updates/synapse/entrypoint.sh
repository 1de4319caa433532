#!/bin/sh -e
# At the first start, do what users do with `run synapse generate` and an editor.
if [ ! -f "$SYNAPSE_CONFIG_PATH" ]; then
    cp /conf/homeserver.yaml "$SYNAPSE_CONFIG_PATH"
    synapse_homeserver --config-path "$SYNAPSE_CONFIG_PATH" --generate-keys
    chown -R app /data
fi
exec setpriv --reuid app --regid app --clear-groups synapse_homeserver --config-path "$SYNAPSE_CONFIG_PATH"
