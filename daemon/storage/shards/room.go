package shards

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/tiering"
)

// A remote disk refuses a segment only after its writer has begun, and a load cannot begin again in another placement
// group. The polled fill levels are too old to prevent that, so a writer first asks the disks whether they have room.
const (
	roomAnswerLife = time.Second
	roomTimeout    = 250 * time.Millisecond // after that, the polled fill level counts
)

// RoomChecker is a remote Disk that can be asked for room.
type RoomChecker interface {
	// CheckRoom is tiering.Disk.CheckRoom.
	CheckRoom(ctx context.Context) error
}

// roomAnswers has the recent results of CheckRoom. It is safe for concurrent use. The zero value is empty.
type roomAnswers struct {
	mu    sync.Mutex
	disks map[string]roomAnswer
}

type roomAnswer struct {
	hasRoom, isFull bool // neither: the disk has not answered
	expires         time.Time
}

func (r *roomAnswers) get(disk string) (_ roomAnswer, isValid bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a, ok := r.disks[disk]; ok && time.Now().Before(a.expires) {
		return a, true
	}
	return roomAnswer{}, false
}

func (r *roomAnswers) record(disk string, err error) {
	a := roomAnswer{hasRoom: err == nil, isFull: errors.Is(err, tiering.ErrDiskFull)}
	life := roomAnswerLife
	if !a.hasRoom && !a.isFull {
		life = avoidFor // a silent disk must not delay a write in every second
	}
	a.expires = time.Now().Add(life)

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.disks == nil {
		r.disks = map[string]roomAnswer{}
	}
	r.disks[disk] = a
}

// recordRefusal notes that a disk had no room for a segment. Disks fill up together, so the others are asked again.
func (r *roomAnswers) recordRefusal(disk string) {
	r.record(disk, tiering.ErrDiskFull)
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.disks, func(_ string, a roomAnswer) bool { return a.hasRoom })
}

// currentFill is Fill, corrected by the disk's recent answer.
func (s *Store) currentFill(disk string) tiering.Fill {
	switch a, _ := s.answers.get(disk); {
	case a.isFull:
		return freshFillLimit
	case a.hasRoom:
		return min(s.Fill(disk), freshFillLimit-1)
	}
	return s.Fill(disk)
}

// groupWithRoom is groupFor, but asks the group's disks before an L0 segment. If any is full, it asks all disks of the
// tier, and chooses again.
func (s *Store) groupWithRoom(
	view *catalog.State, class StorageClass, id catalog.SegmentID, kind tiering.Fill,
) (topology.Group, error) {
	g, err := s.groupFor(view, class, id, kind)
	if err != nil || kind < freshFillLimit {
		return g, err
	}
	var chosen []string
	for _, slot := range g.Slots {
		chosen = append(chosen, slot.Disk)
	}
	s.askForRoom(view, chosen)
	isFull := func(disk string) bool { return s.currentFill(disk) >= freshFillLimit || s.failures.isFull(disk) }
	if !slices.ContainsFunc(chosen, isFull) {
		return g, nil
	}

	var all []string
	for _, d := range view.Topology.Disks() {
		if d.Tier == class.Tier {
			all = append(all, d.ID)
		}
	}
	s.askForRoom(view, all)
	return s.groupFor(view, class, id, kind)
}

// askForRoom renews the expired answers of some disks. A local disk refuses a segment in time, so it is asked only
// whether it has room again.
func (s *Store) askForRoom(view *catalog.State, disks []string) {
	var calls contain.WaitGroup
	for _, id := range disks {
		if _, isValid := s.answers.get(id); isValid || s.avoids(id, noFillLimit) {
			continue
		}
		m, here := s.LocalDisk(id)
		wasFull := here && (s.failures.isFull(id) || m.Fill() >= freshFillLimit)
		if wasFull && m.CheckRoom() == nil {
			s.failures.forgetFull(id)
		}
		if !s.reaches(view, id) {
			continue
		}
		disk, _ := s.Disk(id) // it is reachable
		checker, canBeAsked := disk.(RoomChecker)
		if !canBeAsked {
			continue
		}
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), roomTimeout)
			defer cancel()
			err := checker.CheckRoom(ctx)
			s.answers.record(id, err)
			if err == nil {
				s.failures.forgetFull(id)
			}
		})
	}
	calls.Wait()
}
