package sql

import (
	"strconv"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/span"
)

// createRole parses CREATE {ROLE | USER} [IF NOT EXISTS] name [WITH] [[NO]LOGIN] [IN ROLE roles] [ATTRIBUTES (name =
// 'value', …)].
func (p rightsParser) createRole() *wire.CreateRole {
	p.next()
	c := &wire.CreateRole{
		Role:        wire.Role{Login: p.next().is("USER")},
		IfNotExists: p.accept("IF", "NOT", "EXISTS"),
		Name:        p.foldedName(),
	}
	p.accept("WITH")
	for !p.ended() && !p.sees(";") {
		switch {
		case p.accept("IN", "ROLE"):
			c.MemberOf = append(c.MemberOf, p.foldedNames()...)
		case c.Attributes == nil && p.accept("ATTRIBUTES"):
			c.Attributes = p.attributes()
		default:
			p.roleOption(&c.Login)
		}
	}
	if c.Attributes != nil && !c.Login {
		p.fail(fault.Errorf(fault.InvalidArgument, "only users have attributes").
			WithHint("CREATE USER %s ATTRIBUTES (…)", c.Name))
	}
	return c
}

// roleOption parses LOGIN, NOLOGIN, or an option of PostgreSQL that always holds.
func (p rightsParser) roleOption(login *bool) {
	switch word := upper(p.at(0).text); word {
	case "LOGIN", "NOLOGIN":
		*login = word == "LOGIN"
	case "INHERIT", "NOSUPERUSER", "NOCREATEDB", "NOCREATEROLE", "NOREPLICATION", "NOBYPASSRLS":
	case "PASSWORD", "ENCRYPTED", "IDENTIFIED":
		p.fail(fault.Errorf(fault.Unsupported, "users have no passwords").
			WithHint("a token is the password: tarn token create NAME --role USER"))
	case "SUPERUSER", "CREATEROLE":
		p.refuseWord("members of the role admin have all privileges, and manage roles")
	case "BYPASSRLS":
		p.refuseWord("CREATE POLICY everything ON table TO role USING (true)")
	case "CONNECTION":
		p.fail(unsupported("CONNECTION LIMIT").WithHint("ALTER ROLE name SET max_concurrent_queries = 4"))
	case "VALID":
		p.fail(unsupported("VALID UNTIL").WithHint("tokens expire instead: tarn token create --help"))
	default:
		p.refuseAction("roles have the options LOGIN, NOLOGIN, IN ROLE and ATTRIBUTES")
	}
	p.next()
}

// attributes parses (name = 'value', …).
func (p rightsParser) attributes() map[string]string {
	all := map[string]string{}
	p.expect("(")
	for more := true; more; more = p.accept(",") {
		name := p.foldedName()
		p.expect("=")
		all[name] = p.stringLiteral()
	}
	p.expect(")")
	return all
}

// alterRole parses the rest of
//
//	ALTER {ROLE | USER} name {[WITH] [NO]LOGIN | SET ATTRIBUTES (name = 'value', …) | RESET ATTRIBUTES (name, …)
//	    | SET limit = value | RESET limit}
func (p rightsParser) alterRole() *wire.AlterRole {
	c := &wire.AlterRole{Name: p.foldedName()}
	switch {
	case p.accept("SET", "ATTRIBUTES"):
		c.Attributes = map[string]*string{}
		for name, value := range p.attributes() {
			c.Attributes[name] = &value
		}
	case p.accept("RESET", "ATTRIBUTES", "("):
		c.Attributes = map[string]*string{}
		for _, name := range p.foldedNames() {
			c.Attributes[name] = nil
		}
		p.expect(")")
	case p.accept("RESET"):
		p.setLimit(c, p.foldedName(), "0")
	case p.accept("SET"):
		name := p.foldedName()
		if !p.accept("TO") {
			p.expect("=")
		}
		p.setLimit(c, name, p.next().text)
	default:
		p.accept("WITH")
		if !p.sees("LOGIN") && !p.sees("NOLOGIN") {
			p.roleOption(new(bool))
			p.fail(unsupported("this option of ALTER ROLE").
				WithHint("ALTER ROLE supports LOGIN, NOLOGIN, SET and RESET"))
		}
		c.Login = new(p.next().is("LOGIN"))
	}
	return c
}

// minMemoryLimit is the lowest max_memory in bytes. A lower value is most likely a mistake in the unit.
const minMemoryLimit = 1_000_000

// setLimit parses the value of a limit. 0 removes the limit.
func (p rightsParser) setLimit(c *wire.AlterRole, name, value string) {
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
		p.fail(unsupported("the setting " + name + " of a role").
			WithHint("roles have max_memory, max_concurrent_queries and statement_timeout"))
	}
	if !isValid {
		p.fail(fault.Errorf(fault.InvalidArgument, "%q is not a valid value of %s", value, name).
			WithHint("examples: max_memory = '2GiB', max_concurrent_queries = 4, statement_timeout = '30s'"))
	}
}
