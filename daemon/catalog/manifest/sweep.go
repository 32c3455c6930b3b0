package manifest

import (
	"errors"
	"maps"
	"slices"
	"weak"

	"github.com/tarnlake/tarn/tiering"
)

// pin registers a span, so that Sweep keeps its manifests until the Go runtime has freed it.
func (s *Store) pin(p *manifestSpan) *manifestSpan {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pins) == cap(s.pins) {
		s.dropFreedPins()
	}
	s.pins = append(s.pins, weak.Make(p))
	return p
}

// dropFreedPins leaves room for as many pins as remain, so the memory of a burst is returned. s.mu must be held.
func (s *Store) dropFreedPins() {
	live := slices.DeleteFunc(s.pins, func(p weak.Pointer[manifestSpan]) bool { return p.Value() == nil })
	s.pins = append(make([]weak.Pointer[manifestSpan], 0, 2*len(live)), live...)
}

// pinnedManifests returns the manifests that this process may still read. Most spans lie within newest.
func (s *Store) pinnedManifests(newest Set) map[string]bool {
	s.mu.Lock()
	s.dropFreedPins()
	pins := slices.Clone(s.pins)
	s.mu.Unlock()

	names := map[string]bool{}
	for _, f := range newest.Listing().Files {
		names[f.Name] = true
	}
	var spans []*manifestSpan
	for _, pin := range pins {
		if p := pin.Value(); p != nil && !p.isWithin(newest.span) {
			spans = append(spans, p)
		}
	}
	addNames(names, spans)
	return names
}

// addNames adds the manifests of spans to a set. It visits each manifest once, because most spans overlap.
func addNames(names map[string]bool, spans []*manifestSpan) {
	slices.SortFunc(spans, func(a, b *manifestSpan) int { return a.first - b.first })
	next := map[*manifestHistory]int{}
	for _, p := range spans {
		for n := max(p.first, next[p.manifestHistory]); n < p.end(); n++ {
			names[p.files[n-p.first].Name] = true
		}
		next[p.manifestHistory] = max(next[p.manifestHistory], p.end())
	}
}

// unpinnedManifests returns the named manifests that this process no longer reads. A new manifest is usually the last
// of a recently pinned span, so the search starts there, and seldom lists all pinned manifests.
func (s *Store) unpinnedManifests(names []string) map[string]bool {
	rest := map[string]bool{}
	for _, name := range names {
		rest[name] = true
	}
	s.mu.Lock()
	for i := len(s.pins) - 1; i >= 0 && len(rest) > 0; i-- {
		if p := s.pins[i].Value(); p != nil && len(p.files) > 0 {
			delete(rest, p.files[len(p.files)-1].Name)
		}
	}
	s.mu.Unlock()

	if len(rest) > 0 {
		pinned := s.pinnedManifests(Set{})
		maps.DeleteFunc(rest, func(name string, _ bool) bool { return pinned[name] })
	}
	return rest
}

func (s *manifestSpan) isWithin(o *manifestSpan) bool {
	return o != nil && s.manifestHistory == o.manifestHistory && s.first >= o.first && s.end() <= o.end()
}

// Sweep deletes the manifests that neither this process nor a stored state needs. newest is the set of the current
// state. stored returns the manifests that a directory must keep for Raft snapshots and checkpoints; if it fails, the
// directory is skipped.
func (s *Store) Sweep(newest Set, stored func(Dir) ([]string, error)) (errs error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.cache.RemoveFunc(func(key pageKey) bool { // they pin old manifests
		return newest.span == nil || key.history != newest.span.manifestHistory || key.oldest < newest.span.first
	})

	unsaved := s.unsavedManifests()     // before pinned: a new manifest is pinned before it is held
	pinned := s.pinnedManifests(newest) // before stored: a state stays pinned until its snapshot is complete
	s.release(unsaved, pinned)
	for _, d := range s.cfg.Dirs() {
		unused := slices.DeleteFunc(s.namesIn(d), func(name string) bool { return pinned[name] })
		isSuspect := d.disk != nil && d.disk.Suspect() != nil
		if len(unused) == 0 || d.IsIdle() || isSuspect {
			continue
		}
		keep, err := stored(d)
		if err != nil {
			errs = errors.Join(errs, err)
			continue
		}
		errs = errors.Join(errs, s.remove(d, unused, keep))
	}
	return errs
}

// release forgets the manifests that became garbage before any directory accepted them.
func (s *Store) release(held []string, pinned map[string]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range held {
		if !pinned[name] {
			delete(s.held, name)
		}
	}
}

// Drop deletes all manifests in a directory that Config.Dirs no longer returns.
func (s *Store) Drop(d Dir) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	names, err := d.Names()
	return errors.Join(err, s.remove(d, names, nil))
}

func (s *Store) remove(d Dir, names, except []string) error {
	except = slices.Sorted(slices.Values(except))
	for _, name := range names {
		if _, keep := slices.BinarySearch(except, name); keep {
			continue
		}
		if err := s.removeCopy(d, name); err != nil {
			return err
		}
	}
	return nil
}

// removeCopy forgets a copy before it deletes the file, so that a concurrent reader does not report damage.
func (s *Store) removeCopy(d Dir, name string) error {
	s.mu.Lock()
	intact, known := s.intact[d][name]
	delete(s.intact[d], name)
	s.mu.Unlock()

	err := d.remove(name)
	if err != nil && known { // the next sweep tries again
		s.mu.Lock()
		s.intact[d][name] = intact
		s.mu.Unlock()
	}
	return err
}

// Erase is a durable Sweep of one directory, which Config.Dirs need not return. It returns the manifests that only
// readers of older states need, including manifests that the directory lacks, because Save may yet write them.
func (s *Store) Erase(d Dir, newest Set, stored func() ([]string, error)) ([]string, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	pinned := s.pinnedManifests(newest)
	entries, listErr := d.FS.ReadDir(d.Path)
	if tiering.IsNotExist(listErr) {
		return nil, nil
	}
	needed, err := stored()
	if err != nil {
		return nil, err
	}

	var unused []string // this includes the files of interrupted writes
	for _, e := range entries {
		if !pinned[e.Name()] {
			unused = append(unused, e.Name())
		}
	}
	for _, name := range slices.Concat(needed, newest.Names()) {
		delete(pinned, name)
	}

	// The files that could be listed are removed even after an error.
	err = errors.Join(listErr, s.remove(d, unused, needed), d.sync())
	return slices.Sorted(maps.Keys(pinned)), err
}
