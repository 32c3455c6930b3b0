package namespace

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// The number of paths through layered views is exponential, so each walk visits a view once or has a limit.
// None is recursive, because users choose the depth.

// Resolve returns the stored name for a dependency, or "" if there is none or several.
func (ns *Namespace) Resolve(name string) string {
	if ns.KindOf(name) != "" {
		return name
	}
	stored, _ := wire.ResolveName(name, ns.Matching(name))
	return stored
}

// CheckCycles rejects stored views that read themselves. The proposer has checked that too, but two clients can
// validate views concurrently, such as a view a that reads b, and b that reads a.
func (ns *Namespace) CheckCycles(views ...*wire.View) error {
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
			name := ns.Resolve(last.remaining[0])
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
