name: overlap
version: "1.0"
profile: tarn

flags:
  send_anonymous_usage_stats: false
