package sidecar

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// TestShares plays scripts on 1 GiB. A step starts a statement (ana1), with a small (ana1-) or the full share (ana1+),
// stalls it (~ana1) or ends it (/ana1). The result has the share of each remaining statement in MiB, which is 0 while
// it waits.
func TestShares(t *testing.T) {
	for _, test := range []struct{ name, script, want string }{
		{"one user has nearly all", "ana1 ana2", "896 896"},
		{"others use the reserve, or wait", "ana1 ben1 cleo1 dan1", "896 64 64 0"},
		{"free memory is divided", "ana1 ben1 cleo1 dan1 eve1 /ana1", "64 64 224 224"},
		{"small statements leave the memory", "ana1- ben1- cleo1- dan1- eve1", "64 64 64 64 179"},
		{"a busy user cannot starve others", "ana1 ben1 cleo1 dan1 ana2 ben2", "896 64 64 0 0 0"},
		{"a consumer can run another statement", "ana1 ben1 cleo1 dan1 ana2 ~ana1", "896 64 64 0 896"},
		{"the reserve is open behind a large statement", "ana1 ben1+ cleo1 ana2", "896 0 64 0"},
		{"the reserve is open behind a user who has the memory", "ana1 ben1+ ana2 cleo1 ben2-", "896 0 0 64 64"},
		{"a large statement gets its turn", "ana1 ben1+ cleo1 ana2 /ana1", "896 64 64"},
		{"a canceled statement delays nobody", "ana1 ben1+ ana2 /ben1", "896 896"},
	} {
		s := newScheduler(1<<30, true)
		var order []*ticket
		byName := map[string]*ticket{}
		for step := range strings.FieldsSeq(test.script) {
			name := strings.Trim(step, "~/+-")
			switch step[0] {
			case '~':
				s.stall(byName[name])
			case '/':
				s.release(byName[name])
				order = slices.DeleteFunc(order, func(t *ticket) bool { return t == byName[name] })
			default:
				byName[name] = &ticket{
					user:   name[:len(name)-1],
					demand: map[string]demand{"-": smallShare, "": fairShare, "+": fullShare}[step[len(name):]],
				}
				order = append(order, byName[name])
				s.enqueue(byName[name])
			}
		}

		var got []string
		for _, t := range order {
			got = append(got, fmt.Sprint(t.share>>20))
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s: got %v; want %s", test.name, got, test.want)
		}
	}
}

// TestSharesAreBounded: the shares of random statements never exceed the total or shrink, and nobody waits for an idle
// node.
func TestSharesAreBounded(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, total := range []int64{64 << 20, 300 << 20, 1 << 30, 16 << 30} {
		s := newScheduler(total, true)
		var open []*ticket
		for range 5000 {
			if i := rng.IntN(20); i < len(open) {
				s.release(open[i])
				open = slices.Delete(open, i, i+1)
			} else {
				open = append(open, &ticket{
					user:   fmt.Sprint(rng.IntN(8)),
					demand: demand(rng.IntN(3)),
					nested: rng.IntN(10) == 0,
				})
				s.enqueue(open[len(open)-1])
			}

			free, _ := s.usage("")
			shrunk := slices.ContainsFunc(open, func(t *ticket) bool { return t.share > s.active[t.user].share })
			if free < 0 || shrunk || (len(s.active) == 0 && len(s.queue) > 0) {
				t.Fatalf("of %d bytes: %+v, and %d statements wait", total, s.active, len(s.queue))
			}
		}
	}
}

func TestViewDoesNotWaitForItsReaders(t *testing.T) {
	s := newScheduler(1<<30, true)
	for _, reader := range []string{"ana", "ben", "cleo"} {
		s.enqueue(&ticket{user: reader, demand: fairShare})
	}
	view := &ticket{user: "owner", demand: fairShare, nested: true, isView: true}
	s.enqueue(view)
	if view.share != minShare {
		t.Errorf("the view has a share of %d bytes; want %d", view.share, minShare)
	}
}
