package syntax

var (
	rightsObjects  = WordSet("ROLE USER POLICY MASK")
	rightsListings = WordSet("GRANTS ROLES USERS POLICIES TAGS MASKS")
)

// changesRights reports whether the statement is GRANT, REVOKE or ALTER DEFAULT PRIVILEGES, or defines a role, policy
// or mask.
func (s Statement) changesRights() bool {
	defines := (s.Is(0, "create") || s.Is(0, "alter") || s.Is(0, "drop")) && rightsObjects[s.word(1)]
	return defines || s.Is(0, "grant") || s.Is(0, "revoke") || s.Is(0, "alter", "default") ||
		s.Is(0, "create", "or", "replace", "mask")
}

// ShowsRights reports whether the statement is SHOW GRANTS, or lists roles, policies, tags or masks.
func (s Statement) ShowsRights() bool {
	return s.Is(0, "show") && rightsListings[s.word(1)] && !s.isSymbol(2, ".")
}
