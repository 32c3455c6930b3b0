package syntax

var (
	rightsObjects  = WordSet("ROLE USER POLICY MASK")
	rightsListings = WordSet("GRANTS ROLES USERS POLICIES TAGS MASKS")
)

// ChangesRights reports whether the statement is GRANT, REVOKE or ALTER DEFAULT PRIVILEGES, or defines a role, policy
// or mask.
func (s Statement) ChangesRights() bool {
	defines := (s.Is(0, "create") || s.Is(0, "alter") || s.Is(0, "drop")) && rightsObjects[s.Word(1)]
	return defines || s.Is(0, "grant") || s.Is(0, "revoke") || s.Is(0, "alter", "default") ||
		s.Is(0, "create", "or", "replace", "mask")
}

// ShowsRights reports whether the statement is SHOW GRANTS, or lists roles, policies, tags or masks.
func (s Statement) ShowsRights() bool {
	return s.Is(0, "show") && rightsListings[s.Word(1)] && !s.IsSymbol(2, ".")
}

// ruledTables returns the tables after ON in a statement that changes or shows rights.
func (s Statement) ruledTables() (found []Table) {
	i := 0
	for i < len(s.Tokens) && !s.Is(i, "on") {
		i++
	}
	i++
	if s.Is(0, "alter", "default") || s.Is(i, "tag") || s.Is(i, "schema") || s.Is(i+1, "tables") {
		return nil
	}
	if (s.Is(i, "table") || s.Is(i, "view")) && s.isName(i+1) {
		i++
	}
	for more := true; more && s.isName(i); i++ {
		found = append(found, s.tableAt(i, Object))
		i = found[len(found)-1].End
		more = s.IsSymbol(i, ",")
	}
	return found
}
