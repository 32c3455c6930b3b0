// Package s3 implements the Amazon S3 protocol:
//
//	q, err := s3.Parse(w, r, hostBucket)           // selects the operation, or refuses it by name
//	signature, err := q.ParseSignature(now)
//	…                                              // the caller finds the user, and verifies the signature
//	err = q.Serve(s3.Backend{Lake: lake, Files: files, User: user, Signature: signature, Now: now})
//
// It serves the buckets of a cluster, and the read-only bucket naming.TablesBucket, whose objects a [Bucket] supplies.
// Source: the Amazon S3 API Reference.
//
// The design is described in docs/internals/gateway.md#buckets.
//
// # Invariants
//
//   - An S3 option that an operation does not implement is refused instead of ignored.
//   - A body is streamed, and is authentic only at its end. It is verified before its commit.
//   - Only a status 4xx promises that nothing has changed.
//
// # Files to read first
//
//	operations.go                       the operations, with the parameters and headers that each accepts
//	signature.go, signature_v2.go       Signature Version 4, and version 2 for presigned requests
//	cors.go, form.go, form_policy.go    requests of browsers
//	constant.go                         features that are never configured
//	body.go, chunked.go, checksum.go    request bodies, and their verification
//	object.go, put.go, copy.go, …       one file for each group of operations
//	files.go, page.go                   the bucket of table files
package s3
