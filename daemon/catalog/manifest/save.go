package manifest

import (
	"context"
	"maps"
	"slices"
	"sync"
)

// Save makes the named manifests durable in Config.Dirs and in more, and returns the error of each directory that still
// lacks any. It also writes new manifests, and replaces damaged copies. A manifest without an intact local copy is
// fetched from another node. Idle directories are skipped without an error.
func (s *Store) Save(names []string, more ...Dir) map[Dir]error {
	s.writing.Lock()
	defer s.writing.Unlock()

	dirs := slices.DeleteFunc(slices.Clone(s.cfg.Dirs()), func(d Dir) bool { return slices.Contains(more, d) })
	dirs = append(dirs, more...)
	failed := s.list(dirs)

	incomplete := map[Dir]error{} // these directories still get the other manifests
	for _, name := range names {
		if err := s.copyTo(dirs, name, failed); err != nil {
			for _, d := range s.dirsLacking(dirs, name, failed) {
				incomplete[d] = err
			}
		}
	}
	maps.Copy(incomplete, failed)

	s.saveRest(dirs, failed)
	return incomplete
}

// saveRest writes the new manifests and repairs damaged copies, as far as possible. A manifest that no state uses gets
// no further copies, because a purge may have erased them.
func (s *Store) saveRest(dirs []Dir, failed map[Dir]error) {
	names := s.unsavedManifests()
	unused := s.unpinnedManifests(names)
	for _, name := range names {
		s.mu.Lock()
		targets := slices.DeleteFunc(slices.Clone(dirs), func(d Dir) bool {
			_, hasCopy := s.intact[d][name]
			return !hasCopy && unused[name]
		})
		s.mu.Unlock()
		_ = s.copyTo(targets, name, failed) // the caller does not need it
	}
}

// list reads the names in new directories, and forgets the directories that have left.
func (s *Store) list(dirs []Dir) map[Dir]error {
	failed := map[Dir]error{}
	listed := map[Dir]map[string]bool{}
	for _, d := range dirs {
		if known := s.intact[d]; known != nil { // only the holder of the write lock changes the outer map
			listed[d] = known
			continue
		}
		names, err := d.durableNames()
		if err != nil {
			failed[d] = err
			continue
		}
		listed[d] = map[string]bool{}
		for _, name := range names {
			listed[d][name] = true
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.intact = listed
	return failed
}

// unsavedManifests returns the manifests that are only in memory, or have a damaged copy.
func (s *Store) unsavedManifests() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	names := slices.Collect(maps.Keys(s.held))
	for _, copies := range s.intact {
		for name, intact := range copies {
			if !intact {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// dirsLacking returns the directories that need a copy of a manifest, and have not failed. A held manifest replaces all
// copies, because it may have been fetched for damage in directories that were not listed yet.
func (s *Store) dirsLacking(dirs []Dir, name string, failed map[Dir]error) (to []Dir) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range dirs {
		needsCopy := !s.intact[d][name] || s.held[name] != nil
		if needsCopy && failed[d] == nil && !d.IsIdle() {
			to = append(to, d)
		}
	}
	return to
}

// copyTo writes a manifest to the directories that lack it, in parallel, and adds their errors to failed. It returns an
// error if the manifest cannot be read.
func (s *Store) copyTo(dirs []Dir, name string, failed map[Dir]error) error {
	if len(s.dirsLacking(dirs, name, failed)) == 0 {
		return nil
	}
	content, err := s.Content(name)
	if err != nil && s.fetch(s.cfg.Running, name) {
		content, err = s.Content(name)
	}
	if err != nil {
		return err
	}

	var writers sync.WaitGroup
	for _, d := range s.dirsLacking(dirs, name, failed) {
		writers.Go(func() {
			err := d.Write(s.cfg.Keys, name, content)
			s.mu.Lock()
			defer s.mu.Unlock()
			s.intact[d][name] = err == nil
			if err != nil {
				failed[d] = err
			} else {
				delete(s.held, name)
			}
		})
	}
	writers.Wait()
	return nil
}

// Scrub verifies the copies in a directory, until ctx ends. The next Save replaces the damaged and lost copies.
func (s *Store) Scrub(ctx context.Context, d Dir) {
	for _, name := range s.namesIn(d) {
		if ctx.Err() != nil {
			return
		}
		_, _ = s.readCopy(d, name, fileReader.content) // it records the damage
	}
}

func (s *Store) namesIn(d Dir) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.intact[d]))
}
