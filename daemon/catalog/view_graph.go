package catalog

import (
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// The number of paths through layered views is exponential, so each walk visits a view once or has a limit.
// None is recursive, because users choose the depth.

// dependenciesOf returns the names that a view or materialized view reads. It returns nil for other names.
func dependenciesOf(s *State, name string) []string {
	if v, ok := s.Namespace.View(name); ok {
		return v.Dependencies
	}
	if t, ok := s.findTable(name); ok && t.traits().IsRefreshed {
		return t.options.View.Dependencies
	}
	return nil
}

// transitiveInputs returns a name and the names that it reads at any depth.
func transitiveInputs(s *State, name string) map[string]bool {
	found := map[string]bool{}
	for queue := []string{name}; len(queue) > 0; queue = queue[1:] {
		if !found[queue[0]] {
			found[queue[0]] = true
			queue = append(queue, dependenciesOf(s, queue[0])...)
		}
	}
	return found
}

// resolve returns the stored name for a dependency, or "" if there is none or several.
func (ns *Namespace) resolve(name string) string {
	if ns.kindOf(name) != "" {
		return name
	}
	stored, _ := wire.ResolveName(name, ns.Matching(name))
	return stored
}

// checkCycles rejects stored views that read themselves. The proposer has checked that too, but two clients can
// validate views concurrently, such as a view a that reads b, and b that reads a.
func (ns *Namespace) checkCycles(views ...*wire.View) error {
	type step struct {
		view      string
		remaining []string
	}
	isOnPath := map[string]bool{} // false: the view has been checked
	for _, root := range views {
		for path := []step{{remaining: []string{root.Name}}}; len(path) > 0; {
			last := &path[len(path)-1]
			if len(last.remaining) == 0 {
				isOnPath[last.view] = false
				path = path[:len(path)-1]
				continue
			}
			name := ns.resolve(last.remaining[0])
			last.remaining = last.remaining[1:]

			v, isView := ns.View(name)
			closesCycle, isVisited := isOnPath[name]
			if closesCycle {
				return fault.Errorf(fault.InvalidArgument, "view %q refers to itself", root.Name).
					WithHint("use another name, or read other tables")
			}
			if isView && !isVisited {
				isOnPath[name] = true
				path = append(path, step{name, v.Dependencies})
			}
		}
	}
	return nil
}

// maxViewExpansion limits the table references of a view after all views in it are expanded.
const maxViewExpansion = 4096

// CheckExpansion rejects a view that is too large to run. It follows every path, but stops at the limit. Replacing a
// source can enlarge a view at any time, so readers call it.
func (ns *Namespace) CheckExpansion(v *wire.View) error {
	total := 0
	for queue := []*wire.View{v}; len(queue) > 0; queue = queue[1:] {
		for _, source := range queue[0].Sources {
			total += source.References
			if total > maxViewExpansion {
				return fault.Errorf(fault.LimitExceeded, "view %q expands to more than %d tables and views",
					v.Name, maxViewExpansion).
					WithHint("replace a view that it reads repeatedly by a materialized view")
			}
			if inner, isView := ns.View(source.Current); isView {
				for range source.References {
					queue = append(queue, inner)
				}
			}
		}
	}
	return nil
}

// foldASCII returns a name with its ASCII letters in lower case. Other letters stay, because nodes may have different
// Unicode tables.
func foldASCII(name string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, name)
}
