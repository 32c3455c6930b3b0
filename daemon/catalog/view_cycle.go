package catalog

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// checkCycle rejects a view that would read itself. The proposer has checked that too, but two clients can validate
// views concurrently, such as a view a that reads b, and b that reads a. previous is the name that the view gives up,
// if any.
func (ns *Namespace) checkCycle(v *wire.View, previous string) error {
	views := map[string][]*wire.View{foldASCII(v.Name): {v}}
	for _, other := range ns.Views() {
		if other.Name != v.Name && other.Name != previous {
			views[foldASCII(other.Name)] = append(views[foldASCII(other.Name)], other)
		}
	}

	seen := map[*wire.View]bool{}
	for names := slices.Clone(v.Dependencies); len(names) > 0; names = names[1:] {
		candidates := views[foldASCII(names[0])]
		exact := slices.IndexFunc(candidates, func(c *wire.View) bool { return c.Name == names[0] })
		if len(candidates) == 0 || ns.kindOf(names[0]) == "table" {
			continue
		}

		next := candidates[max(exact, 0)]
		if next == v {
			return fault.Errorf(fault.InvalidArgument, "view %q refers to itself", v.Name).
				WithHint("use another name, or read other tables")
		}
		if !seen[next] {
			seen[next] = true
			names = append(names, next.Dependencies...)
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
