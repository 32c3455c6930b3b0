package postgres

// A session on a standby cluster reports in_hot_standby and transaction_read_only, as on a hot standby of PostgreSQL. Drivers with
// several hosts find the primary by these settings (target_session_attrs).

func (s *session) isStandby() bool { return s.settings.get("in_hot_standby") == "on" }

// setStandby sets in_hot_standby, which RESET keeps. No transaction may be open.
func (s *session) setStandby(v string) {
	s.settings.store("in_hot_standby", v, false)
	s.settings.initial = withValue(s.settings.initial, "in_hot_standby", v)
	s.restart()
}

// checkPromotion makes a session on a standby writable once the cluster is promoted. It does nothing within a transaction.
func (s *session) checkPromotion() {
	if !s.isStandby() || s.tx.status != idle {
		return
	}
	if user, err := s.node.WhoAmI(s.ctx); err == nil && !user.Standby {
		s.setStandby("off")
	}
}
