package mvcc

import (
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/zeebo/xxh3"
)

// TreeDigest is the hash of a subtree, as in a Merkle tree: subtrees with equal digests have equal entries. It is
// stored with the reference to a page, so a backup skips an unchanged subtree without reading it.
type TreeDigest xxh3.Uint128

// Code encodes or decodes the digest.
func (d *TreeDigest) Code(c *manifest.Codec) {
	manifest.Int(c, &d.Hi)
	manifest.Int(c, &d.Lo)
}

func treeDigestOf(code func(*manifest.Codec)) TreeDigest {
	return TreeDigest(xxh3.Hash128(manifest.Encode(code)))
}

func (t *Tree) digest() *TreeDigest {
	if known, ok := t.Summary.digest.Load().(*TreeDigest); ok {
		return known
	}

	children, entries := t.node().Items()
	digest := treeDigestOf(func(c *manifest.Codec) {
		for _, seg := range manifest.Slice(c, &entries) {
			seg.Code(c)
		}
		for _, child := range children {
			(*Tree)(child).digest().Code(c)
		}
	})
	t.Summary.digest.Store(&digest)
	return &digest
}

func (t *Tree) codeDigest(c *manifest.Codec) {
	if c.Decoding() {
		t.Summary.digest.Store(new(TreeDigest))
	}
	t.digest().Code(c)
}
