// Package seeded hashes values for in-memory hash tables, with a random seed for each process:
//
//	slot := seeded.Word(id) >> shift
//
// With a fixed hash function, a client can choose values that all collide, and make a hash table quadratic (hash
// flooding: Crosby and Wallach, USENIX Security 2003). The hashes must not be stored or sent. All functions are safe
// for concurrent use.
package seeded

import (
	"hash/maphash"
	"math/rand/v2"
)

var (
	wordSeed  = rand.Uint64()
	bytesSeed = maphash.MakeSeed()
)

// Word hashes an integer by Fibonacci hashing, which spreads consecutive values evenly. Use only the high bits of the
// result.
func Word(x uint64) uint64 { return (x ^ wordSeed) * 0x9e3779b97f4a7c15 }

// Mixed is like Word with a second round, for large tables: all bits of the result are usable, whatever pattern the
// values have.
func Mixed(x uint64) uint64 {
	h := Word(x)
	return (h ^ h>>32) * 0xd6e8feb86659fd93
}

// Bytes hashes a byte string.
func Bytes(b []byte) uint64 { return maphash.Bytes(bytesSeed, b) }

// String hashes a string.
func String(s string) uint64 { return maphash.String(bytesSeed, s) }
