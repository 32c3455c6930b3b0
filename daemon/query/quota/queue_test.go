package quota

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// served lets tasks wait and returns the users in the order in which they get the only worker.
// Each task takes as long as the user's entry in took.
func served(q *queue, waiting []string, took map[string]time.Duration) string {
	first := q.open("first", false)
	q.tryStart(first)
	names := map[*waiter]string{}
	for _, name := range waiting {
		user, small := strings.CutSuffix(name, "-small")
		names[q.wait(q.open(user, small))] = name
	}

	var order []string
	running := first
	for len(order) < len(waiting) {
		before := slices.Clone(q.flows)
		q.end(running, took[running.user])
		for w, name := range names {
			select {
			case <-w.ready:
				order = append(order, name)
				delete(names, w)
				user, small := strings.CutSuffix(name, "-small")
				running = before[slices.IndexFunc(before, func(f *flow) bool {
					return f.user == user && f.small == small
				})]
			default:
			}
		}
	}
	return strings.Join(order, " ")
}

func TestQueueIsFair(t *testing.T) {
	even := map[string]time.Duration{"ann": time.Second, "bob": time.Second, "cy": time.Second}
	for _, test := range []struct {
		waiting string
		took    map[string]time.Duration
		want    string
	}{
		{"ann ann ann ann bob", even, "ann bob ann ann ann"},
		{"ann ann ann bob bob cy", even, "ann bob cy ann bob ann"},
		{
			"ann ann bob bob bob bob", map[string]time.Duration{"ann": 3 * time.Second, "bob": time.Second},
			"ann bob bob bob ann bob",
		},
		{"ann ann ann ann-small ann-small", even, "ann ann-small ann ann-small ann"},
	} {
		if got := served(&queue{workers: 1}, strings.Fields(test.waiting), test.took); got != test.want {
			t.Errorf("%s: served %s; want %s", test.waiting, got, test.want)
		}
	}
}

// TestQueueSavesNoTime checks that a user who comes back after a pause does not get all workers.
func TestQueueSavesNoTime(t *testing.T) {
	q := &queue{workers: 1}
	ann := q.open("ann", false)
	bob := q.open("bob", false)
	for range 100 { // bob is idle
		if !q.tryStart(ann) {
			t.Fatal("the worker is not free")
		}
		q.end(ann, time.Second)
	}

	if ahead := bob.had - ann.had; ahead != -100*time.Second {
		t.Fatalf("bob is ahead by %v before he comes", ahead)
	}
	q.tryStart(ann)
	q.wait(bob)
	if debt := ann.had - bob.had; debt > 2*time.Second {
		t.Errorf("bob comes back and is owed %v; want at most a task or two", debt)
	}
}

// TestQueueReserve checks that tasks of small queries start while large ones have all workers, and
// that neither kind can shut out the other.
func TestQueueReserve(t *testing.T) {
	q := &queue{workers: 2, reserved: 1}
	large := q.open("ann", false)
	small := q.open("bob", true)
	for i, want := range []bool{true, true, false} {
		if got := q.tryStart(large); got != want {
			t.Fatalf("large task %d: started %v; want %v", i+1, got, want)
		}
	}
	if !q.tryStart(small) || q.tryStart(small) {
		t.Fatal("want one small task to start beside them, and no second")
	}

	waiting := q.wait(large)
	q.wait(small)
	q.end(small, time.Millisecond)
	if q.running != 3 || q.large != 2 {
		t.Errorf("%d tasks run, %d of them large; want the small one to follow a small one", q.running, q.large)
	}
	for range 4 { // small ones keep coming
		q.wait(small)
	}
	q.end(large, time.Millisecond)
	select {
	case <-waiting.ready:
	default:
		t.Error("the large task still waits; want it to get the worker of a large one")
	}
}

// TestQueueWithdraw checks that a canceled task does not keep its place.
func TestQueueWithdraw(t *testing.T) {
	q := &queue{workers: 1}
	f := q.open("ann", false)
	q.tryStart(f)
	w := q.wait(f)
	if !q.withdraw(f, w) {
		t.Error("the waiting task is not found")
	}
	q.end(f, 0)
	if q.running != 0 || q.withdraw(f, w) {
		t.Errorf("%d tasks run; want none", q.running)
	}
	q.close(f)
	if len(q.flows) != 0 {
		t.Errorf("%d flows are left; want none", len(q.flows))
	}
}
