package part

import (
	"testing"
	"testing/synctest"
	"time"
)

// read reads some bytes of a piece, and reports whether it had to be made.
func read(t *testing.T, p *cachePool, piece int, size, bytes int64) (made bool) {
	e, made, err := p.acquireEntry(t.Context(), pieceKey{piece: piece}, size)
	if err != nil {
		return false
	}
	if made {
		p.fill(e, nil, nil)
	}
	p.release(e, bytes)
	return made
}

// TestPiecesOutliveTheirReads: with room for two pieces and ten readers, each piece is made once. The clock is that of
// synctest.
func TestPiecesOutliveTheirReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newCachePool(200, 200)
		for piece := range 10 {
			go func() {
				for i := range 10 {
					if made := read(t, p, piece, 100, 10); made != (i == 0) || p.bytes() > 200 {
						t.Errorf("read %d of piece %d: made %t, with %d bytes in the pool", i, piece, made, p.bytes())
					}
					time.Sleep(grace / 10)
				}
			}()
		}
		time.Sleep(time.Minute)
	})
}

// TestLargePieceIsNotStarved: a slow reader does not keep its piece for ever.
func TestLargePieceIsNotStarved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newCachePool(200, 200)
		go func() {
			for range 1000 {
				read(t, p, 0, 100, 0)
				time.Sleep(grace / 3)
			}
		}()
		time.Sleep(grace)

		begun := time.Now()
		if made := read(t, p, 1, 1000, 1000); !made || time.Since(begun) > 2*mostBlocked {
			t.Errorf("made %t after %s", made, time.Since(begun))
		}
		time.Sleep(time.Hour)
	})
}
