-- The hook keeps the transaction open, so that two runs overlap although one starts faster.
{{ config(materialized='incremental', unique_key='id', post_hook='SELECT pg_sleep(2)') }}
SELECT id FROM public.arrivals
