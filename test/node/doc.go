// Package node tests features on whole nodes, which run within the test's process. It is one package, because each test
// binary that links a node costs seconds. See docs/internals/testing.md.
package node
