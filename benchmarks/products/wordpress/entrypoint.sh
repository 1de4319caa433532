#!/bin/bash -e
# Copy WordPress into the volume at the first start, and run Apache.
if [[ ! -e index.php ]]; then
    cp --recursive /usr/src/wordpress/. .
    chown -R www-data:www-data .
fi
source /etc/apache2/envvars
rm -f "$APACHE_PID_FILE"
exec apache2 -DFOREGROUND
