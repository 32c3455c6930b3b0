package postgres

import "time"

const crashShutdown = "57P02"

// Abort tells all clients why the process is about to exit. It waits only briefly for slow clients.
func (s *Server) Abort(reason string) {
	text, err := response(errorf(crashShutdown, "tarn-sqld is restarting: %s", reason).WithHint("reconnect"), "FATAL").
		Encode(nil)
	if err != nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	told := make(chan struct{}, len(s.sessions))
	for _, n := range s.sessions {
		go func() {
			_, _ = n.conn.Write(text) // cannot split a message, because each message is a single Write
			told <- struct{}{}
		}()
	}

	late := time.After(abortTime)
	for range s.sessions {
		select {
		case <-told:
		case <-late:
			return
		}
	}
}

const abortTime = 100 * time.Millisecond
