wheels radicale==3.9.4
