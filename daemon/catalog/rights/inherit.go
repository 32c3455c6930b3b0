package rights

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
)

// maxInheritedTags bounds the work for one view, whose tags could be the product of its columns and its sources' tags.
const maxInheritedTags = 4096

// Inheritance is the part of a view's rules that comes from its sources; see wire.Rules.NeedsGrant. The zero value is
// empty. Unlike the other types of this package, it is mutable.
type Inheritance struct {
	needsGrant     bool
	hasTooManyTags bool
	tags           map[wire.Tag]bool // all have IsInherited
}

// InheritanceOf returns the inherited part of rules, which may be nil.
func InheritanceOf(rules *wire.Rules) (in Inheritance) {
	if rules == nil {
		return in
	}
	in.needsGrant = rules.NeedsGrant
	in.hasTooManyTags = rules.HasTooManyTags
	for _, tag := range rules.Tags {
		if tag.IsInherited {
			in.AddTag(tag.Name, tag.Field)
		}
	}
	return in
}

// AddSource notes the rules, which may be nil, of a table or view that the view reads. It adds no tags.
func (in *Inheritance) AddSource(rules *wire.Rules) {
	if rules == nil {
		return
	}
	isProtected := rules.NeedsGrant || rules.RowSecurity || len(rules.Policies) > 0 || len(rules.Tags) > 0
	in.needsGrant = in.needsGrant || isProtected
	in.hasTooManyTags = in.hasTooManyTags || rules.HasTooManyTags
}

// AddTag adds a tag to some columns of the view.
func (in *Inheritance) AddTag(name string, fields ...int32) {
	if in.tags == nil {
		in.tags = map[wire.Tag]bool{}
	}
	for _, field := range fields {
		if in.hasTooManyTags {
			return
		}
		in.tags[wire.Tag{Field: field, Name: name, IsInherited: true}] = true
		in.hasTooManyTags = len(in.tags) > maxInheritedTags
	}
}

// Keep adds an earlier inheritance, except for the part that is released.
func (in *Inheritance) Keep(earlier, released Inheritance) {
	in.needsGrant = in.needsGrant || (earlier.needsGrant && !released.needsGrant)
	in.hasTooManyTags = in.hasTooManyTags || (earlier.hasTooManyTags && !released.hasTooManyTags)
	for tag := range earlier.tags {
		if !released.tags[tag] {
			in.needsGrant = true
			in.AddTag(tag.Name, tag.Field)
		}
	}
}

// ApplyTo returns rules whose inherited part is replaced. It returns its argument, which may be nil, if nothing
// differs.
func (in Inheritance) ApplyTo(rules *wire.Rules) *wire.Rules {
	old := cmp.Or(rules, &wire.Rules{})
	next := *old
	next.NeedsGrant = in.needsGrant || in.hasTooManyTags
	next.HasTooManyTags = in.hasTooManyTags
	next.Tags = withoutMatches(old.Tags, func(tag wire.Tag) bool { return tag.IsInherited })
	if !in.hasTooManyTags { // otherwise the set depends on the order of a map
		next.Tags = append(next.Tags, in.tagsBeyond(next.Tags)...)
	}

	hasSameFlags := next.NeedsGrant == old.NeedsGrant && next.HasTooManyTags == old.HasTooManyTags
	if hasSameFlags && slices.Equal(next.Tags, old.Tags) {
		return rules
	}
	return &next
}

// tagsBeyond returns the sorted inherited tags that the view does not have itself.
func (in Inheritance) tagsBeyond(own []wire.Tag) []wire.Tag {
	tags := maps.Clone(in.tags)
	for _, tag := range own {
		tag.IsInherited = true
		delete(tags, tag)
	}
	return slices.SortedFunc(maps.Keys(tags), func(a, b wire.Tag) int {
		return cmp.Or(cmp.Compare(a.Field, b.Field), cmp.Compare(a.Name, b.Name))
	})
}
