package syntax

import (
	"iter"
	"reflect"
	"slices"
)

// Inspect calls f for n and, if f returns true, for the nodes below n, in the order of the text. n may be nil. Inspect
// changes nothing, so several goroutines may inspect one tree.
func Inspect(n Node, f func(Node) bool) {
	if isNil(n) {
		return
	}
	var v visitor
	v.replace = func(n Node) Node {
		if f(n) {
			n.walk(v)
		}
		return n
	}
	v.replace(n)
}

// All yields the nodes of type T in the tree n, in the order of Inspect.
func All[T Node](n Node) iter.Seq[T] {
	return func(yield func(T) bool) {
		more := true
		Inspect(n, func(n Node) bool {
			if found, ok := n.(T); ok && more {
				more = yield(found)
			}
			return more
		})
	}
}

// Has reports whether the tree n has a node of type T.
func Has[T Node](n Node) bool {
	for range All[T](n) {
		return true
	}
	return false
}

// Children yields the nodes directly below n.
func Children(n Node) iter.Seq[Node] {
	return func(yield func(Node) bool) {
		more := true
		n.walk(visitor{replace: func(child Node) Node {
			more = more && yield(child)
			return child
		}})
	}
}

// Rewrite replaces each node of a tree by the result of f, from the leaves up, and returns the new root. It changes the
// tree in place, and does not visit a result again.
//
// f returns its argument to keep it. Any other result must fit the parent's field, or Rewrite panics. A result without
// a span gets that of the node that it replaces, so that errors still point to the user's text.
func Rewrite[T Node](n T, f func(Node) Node) T {
	if isNil(n) {
		return n
	}
	var v visitor
	v.replace = func(n Node) Node {
		n.walk(v)
		return inPlaceOf(n, f(n))
	}
	return v.replace(n).(T)
}

// RewriteChildren is like Rewrite, but only for the nodes directly below n. With it, f controls the recursion.
func RewriteChildren(n Node, f func(Node) Node) {
	n.walk(visitor{replace: func(child Node) Node { return inPlaceOf(child, f(child)) }})
}

// Clone returns a copy of a tree that shares no node with it.
func Clone[T Node](n T) T { return CloneWith(n, func(Node) Node { return nil }) }

// CloneWith is like Clone, but first offers each original node to substitute, from the root down. A result other than
// nil takes the place of the node and everything below it, as in Rewrite. An *Ident is offered as a copy.
func CloneWith[T Node](n T, substitute func(original Node) Node) T {
	if isNil(n) {
		return n
	}
	v := visitor{copiesLists: true}
	v.replace = func(n Node) Node {
		if other := substitute(n); other != nil {
			return inPlaceOf(n, other)
		}
		clone := shallowCopy(n)
		clone.walk(v)
		return clone
	}
	return v.replace(n).(T)
}

func shallowCopy(n Node) Node {
	original := reflect.ValueOf(n).Elem()
	clone := reflect.New(original.Type())
	clone.Elem().Set(original)
	return clone.Interface().(Node)
}

func inPlaceOf(old, n Node) Node {
	if n != old && n.Pos().source == nil {
		*n.span() = old.Pos()
	}
	return n
}

func isNil(n Node) bool { return n == nil || reflect.ValueOf(n).IsNil() }

// visitor is the one traversal behind the functions above. The walk method of a node passes it each field that holds
// nodes.
type visitor struct {
	replace     func(Node) Node
	copiesLists bool // the node is a shallow copy, which still shares its slices
}

// child is the type of a field that holds a node.
type child interface {
	Node
	comparable
}

func visit[T child](v visitor, field *T) {
	var absent T
	if *field == absent {
		return
	}
	if n := v.replace(*field); n != Node(*field) {
		*field = n.(T)
	}
}

func visitList[T child](v visitor, list *[]T) {
	own(v, list)
	for i := range *list {
		visit(v, &(*list)[i])
	}
}

func visitIdent(v visitor, field *Ident) {
	if field.Name == "" {
		return
	}
	if n := v.replace(field); n != field {
		*field = *n.(*Ident)
	}
}

func visitIdents[S ~[]Ident](v visitor, list *S) {
	own(v, list)
	for i := range *list {
		visitIdent(v, &(*list)[i])
	}
}

func visitAlias(v visitor, alias *Alias) {
	visitIdent(v, &alias.Ident)
	visitIdents(v, &alias.Columns)
}

// own gives a shallow copy of a node its own slice.
func own[S ~[]E, E any](v visitor, list *S) {
	if v.copiesLists {
		*list = slices.Clone(*list)
	}
}
