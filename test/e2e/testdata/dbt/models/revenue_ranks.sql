{{ config(materialized='materialized_view') }}
SELECT rank() OVER (ORDER BY revenue DESC) AS place, revenue FROM {{ ref('revenue') }}
