"""OpenSearch takes the same requests as Elasticsearch."""

from straybit.stores.elasticsearch.driver import ElasticsearchDriver

DRIVER = ElasticsearchDriver
