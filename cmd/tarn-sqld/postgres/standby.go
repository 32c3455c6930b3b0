package postgres

// A session on a standby cluster reports in_hot_standby and transaction_read_only, as on a hot standby of PostgreSQL.
// Drivers with several hosts find the primary by these settings (target_session_attrs).

func (s *session) isStandby() bool { return s.settings.get("in_hot_standby") == "on" }

// setStandby sets in_hot_standby, which RESET keeps. No transaction may be open.
func (s *session) setStandby(v string) { s.setFixed("in_hot_standby", v) }

// setFixed changes a setting that the client can neither set nor reset.
func (s *session) setFixed(name, v string) {
	s.settings.store(name, v, false)
	s.settings.initial = withValue(s.settings.initial, name, v)
	s.restart()
}

// checkStandby asks the node for the cluster's role if it may have changed: a standby may have been promoted, and a
// refused write may mean that the cluster has become a standby. It does nothing within a transaction.
func (s *session) checkStandby() {
	if (!s.isStandby() && !s.sawReadOnly) || s.tx.status != idle {
		return
	}
	user, err := s.node.WhoAmI(s.ctx)
	if err != nil {
		return
	}

	s.sawReadOnly = false
	if user.Standby != s.isStandby() {
		s.setStandby(map[bool]string{true: "on", false: "off"}[user.Standby])
	}
}
