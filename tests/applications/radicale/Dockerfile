ARG BASE
FROM $BASE AS radicale
COPY wheels /wheels
RUN pip install --no-index --no-deps --ignore-installed /wheels/*.whl
