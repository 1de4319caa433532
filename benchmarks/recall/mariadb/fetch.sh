debs 'mariadb-server=1:10.11.*'
