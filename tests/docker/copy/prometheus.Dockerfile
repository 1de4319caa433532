FROM python:3.12-slim
RUN apt-get update && apt-get install --yes --no-install-recommends prometheus curl \
 && apt-get clean && rm -r /var/lib/apt/lists/*
CMD ["prometheus", "--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]
