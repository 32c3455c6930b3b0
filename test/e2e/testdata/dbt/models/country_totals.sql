{{ config(materialized='materialized_view') }}
SELECT country, sum(total) AS total FROM {{ source('shop', 'orders') }} GROUP BY country
