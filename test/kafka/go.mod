// The Kafka tests are a module of their own, so that users of Tarn never download a Kafka client.
module github.com/tarnlake/tarn/test/kafka

go 1.26.0

replace github.com/tarnlake/tarn => ../..

require (
	github.com/tarnlake/tarn v0.0.0-00010101000000-000000000000
	github.com/twmb/franz-go v1.22.4
	github.com/twmb/franz-go/pkg/kadm v1.20.1
	github.com/twmb/franz-go/pkg/kmsg v1.15.3
)

require (
	github.com/klauspost/compress v1.20.5 // indirect
	github.com/pierrec/lz4/v4 v4.1.34 // indirect
	github.com/twmb/murmur3 v1.2.2 // indirect
)
