// Package copy reads and writes files in buckets for SQL:
//
//	COPY orders FROM 's3://inbox/orders/*'        load.go, history.go; with WATCH also job.go, bad_object.go
//	SELECT * FROM 's3://inbox/orders/*.parquet'   scan.go
//	COPY orders TO 's3://archive@old/orders.csv'  export.go
//
// A bucket is one of the cluster's own (own.go), or belongs to a remote (remote.go).
//
// The design is described in docs/internals/gateway.md#copy.
//
// # Invariants
//
//   - An object's rows and its entry in the load history are in one commit. So repeating an interrupted statement loads
//     the remaining objects.
//   - An object is identified by its URL and ETag. The history's primary key rejects the second of two concurrent
//     loads.
//   - Files are untrusted: each size that a file controls is limited to a share of the reserved query memory.
//
// # Files to read first
//
//   - external.go and url.go: the service, and the URLs of files.
//   - load.go and history.go: a load, and its history.
package copy
