ARG BASE
FROM $BASE AS redmine
COPY debs /debs
COPY wheels /wheels
RUN DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends /debs/*.deb
WORKDIR /usr/share/redmine
RUN printf 'gem "puma"\ngem "sidekiq"\n' >>Gemfile \
    && echo 'config.active_job.queue_adapter = :sidekiq' >config/additional_environment.rb \
    && for wheel in /wheels/*.whl; do python3 -m zipfile -e "$wheel" /opt/mail; done
ENV RAILS_ENV=production RAILS_LOG_TO_STDOUT=1 REDMINE_LANG=en LANG=C.UTF-8 PYTHONPATH=/opt/mail
