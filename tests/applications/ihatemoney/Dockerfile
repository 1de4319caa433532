ARG BASE
FROM $BASE AS ihatemoney
COPY wheels /wheels
RUN pip install --no-index --no-deps --ignore-installed /wheels/*.whl
EXPOSE 8000
CMD ["gunicorn", "--bind", "0.0.0.0:8000", "ihatemoney.wsgi:application"]
