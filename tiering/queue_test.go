package tiering

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestReadQueue: reads that wait for a hard disk go on one after the other, upwards from the place of the last one.
func TestReadQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &readQueue{}
		q.enter("b", 50)
		var mu sync.Mutex
		var order []string
		at := 0
		for _, p := range []readPosition{{"a", 10}, {"c", 5}, {"b", 70}, {"a", 3}, {"b", 60}, {"b", 40}} {
			go func() {
				q.enter(p.file, p.off)
				mu.Lock()
				at++
				if at > 1 {
					t.Error("two reads at the same time")
				}
				order = append(order, fmt.Sprint(p.file, p.off))
				mu.Unlock()
				time.Sleep(time.Millisecond)
				mu.Lock()
				at--
				mu.Unlock()
				q.leave(p.file, p.off+1)
			}()
			synctest.Wait()
		}
		q.leave("b", 60)
		time.Sleep(time.Second)
		mu.Lock()
		defer mu.Unlock()
		if want := []string{"b60", "b70", "c5", "a3", "a10", "b40"}; !slices.Equal(order, want) {
			t.Errorf("got %v; want %v", order, want)
		}
		q.enter("a", 0)
		q.leave("a", 1)
	})
}
