snapshots:
  - name: customers_by_timestamp
    relation: source('shop', 'customers')
    config:
      unique_key: id
      strategy: timestamp
      updated_at: updated
      hard_deletes: invalidate
  - name: customers_by_check
    relation: source('shop', 'customers')
    config:
      unique_key: id
      strategy: check
      check_cols: [city]
      hard_deletes: new_record
