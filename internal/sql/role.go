package sql

import (
	"maps"
	"strconv"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/span"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func (d *definitionLowerer) createRole(x *syntax.CreateRole) *objdef.CreateRole {
	c := &objdef.CreateRole{Role: wire.Role{Login: x.Login}, IfNotExists: x.IfNotExists, Name: x.Name.Folded()}
	c.MemberOf = foldedNames(x.MemberOf)
	c.Attributes = maps.Clone(x.Attributes)
	if c.Attributes != nil && !c.Login {
		d.failStatement(fault.Errorf(fault.InvalidArgument, "only users have attributes").
			WithHint("CREATE USER %s ATTRIBUTES (…)", c.Name))
	}
	return c
}

func (d *definitionLowerer) alterRole(x *syntax.AlterRole) *objdef.AlterRole {
	c := &objdef.AlterRole{Name: x.Name.Folded()}
	switch {
	case x.Login != nil:
		c.Login = new(*x.Login)
	case x.Limit != nil:
		d.failAt(x.Limit.Span, setLimit(c, x.Limit.Name, x.Limit.Value))
	default:
		c.Attributes = map[string]*string{}
		for name, value := range x.SetAttributes {
			c.Attributes[name] = &value
		}
		for _, name := range x.ResetAttributes {
			c.Attributes[name.Folded()] = nil
		}
	}
	return c
}

// minMemoryLimit is the lowest max_memory in bytes. A lower value is most likely a mistake in the unit.
const minMemoryLimit = 1_000_000

// setLimit parses the value of a limit. 0 removes the limit.
func setLimit(c *objdef.AlterRole, name, value string) error {
	number, err := strconv.ParseUint(value, 10, 31)
	isValid := err == nil
	switch name {
	case "max_concurrent_queries":
		c.Queries = new(int(number))
	case "statement_timeout":
		timeout, err := span.ParseTimeout(value)
		c.Timeout = &timeout
		isValid = err == nil
	case "max_memory":
		size, _ := bytesize.Parse(value) // 0 after an error
		c.Memory = &size
		isValid = value == "0" || *c.Memory >= minMemoryLimit
	default:
		return unsupported("the setting " + name + " of a role").
			WithHint("roles have max_memory, max_concurrent_queries and statement_timeout")
	}
	if !isValid {
		return fault.Errorf(fault.InvalidArgument, "%q is not a valid value of %s", value, name).
			WithHint("examples: max_memory = '2GiB', max_concurrent_queries = 4, statement_timeout = '30s'")
	}
	return nil
}
