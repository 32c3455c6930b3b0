// Package naming has the names that Tarn gives to its own tables, such as companions, buckets, and temporary and system
// tables, with the fixed columns of these tables. Nodes and clients must agree on them, and lakes store them, so their
// values never change.
package naming
