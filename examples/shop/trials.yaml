# The shop with a `state`, for test_shop.py and `straybit follow`. `straybit disrupt` needs none.
name: shop
include: [compose.yaml]
x-straybit:
  copy: false # order.py calls localhost, so faults hit these containers
  traffic: python3 order.py
  reset: {db: psql -U postgres -qc 'delete from invoice'}
  state: {db: psql -U postgres -Atc 'select * from invoice where price is not null'}
