// Package kafka serves the Kafka protocol (https://kafka.apache.org/protocol) for the topics of package topic. Each
// node with a Kafka port is a broker.
//
// Handlers get topics only from topic.Resolve, which checks the caller's grants.
//
// The design is described in docs/internals/streams.md#topics.
//
// # Invariants
//
//   - A connection's responses have the order of its requests. Only produce requests overlap.
//   - A batch is acknowledged only after its commit, whatever the value of acks.
//   - A large request is read only when there is memory for it. Small requests, such as heartbeats, never wait.
//   - Committed offsets are in the catalog. The members of a consumer group exist only in its coordinator's memory.
//
// # Files to read first
//
//	conn.go      framing, read-ahead and memory of a connection
//	api.go       the supported requests and versions
//	login.go     SASL PLAIN with an access token
//	metadata.go  brokers, topics and producer ids
//	produce.go, fetch.go, groups.go, offsets.go, admin.go, config.go
package kafka
