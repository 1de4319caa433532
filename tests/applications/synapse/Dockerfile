ARG BASE
FROM $BASE AS synapse
COPY wheels /wheels
RUN pip install --no-index --no-deps --ignore-installed /wheels/*.whl && useradd --create-home synapse
USER synapse
WORKDIR /home/synapse
EXPOSE 8008
