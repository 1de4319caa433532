FROM python:3.12-slim
COPY node.py ask /usr/local/bin/
CMD ["python3", "-S", "/usr/local/bin/node.py"]
