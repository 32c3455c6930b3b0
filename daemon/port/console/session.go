package console

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/client/shell"
	"github.com/tarnlake/tarn/internal/inherit"
	"github.com/tarnlake/tarn/internal/tuning"
)

const (
	sessionLife     = 12 * time.Hour
	sessionsPerUser = 16 // a further login ends the user's oldest session
	maxFormBytes    = 1 << 20
)

// session is a logged-in browser. It is safe for concurrent use.
type session struct {
	User, Role, CSRF string

	secret    string // value of the cookie
	uploads   string // directory
	expires   time.Time
	expiry    *time.Timer // ends the session
	lake      *rpc.Client
	serve     func(net.Conn) // see Login.Serve
	completer *shell.Completer

	forms       atomic.Int64 // see NewForm
	lastUpload  atomic.Int64 // see visit.store
	submissions submissions
	outcomes    outcomes
	drafts      drafts
}

// cookie returns the session cookie. Its name has the port, because the nodes of one host share their cookies.
func cookie(r *http.Request, secret string) *http.Cookie {
	_, port, _ := net.SplitHostPort(r.Host)
	return &http.Cookie{
		Name:     "tarn-" + port,
		Value:    secret,
		Path:     "/",
		HttpOnly: true,
		Secure:   r.TLS != nil,
		SameSite: http.SameSiteLaxMode,
	}
}

func sameSecret(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// confirmLogin shows a form that posts to the login link. A GET must not redeem the code, because chat programs fetch
// links for previews.
func confirmLogin(w http.ResponseWriter, r *http.Request) {
	(&visit{w: w, r: r}).render("login", "Log in", data{})
}

func (c *Console) login(w http.ResponseWriter, r *http.Request) {
	login, err := c.cfg.Redeem(r.URL.Query().Get("code"))
	if err == nil {
		err = c.startSession(w, r, login)
	}
	if err != nil {
		(&visit{w: w, r: r}).fail(err)
	}
}

// startSession gives the browser a session, and redirects it to the overview.
func (c *Console) startSession(w http.ResponseWriter, r *http.Request, login Login) error {
	s, err := c.newSession(r.Context(), login)
	if err != nil {
		return err
	}

	c.mu.Lock()
	c.sessions = append(c.sessions, s)
	s.expiry = time.AfterFunc(time.Until(s.expires), func() { c.endSession(s) })
	own := slices.DeleteFunc(slices.Clone(c.sessions), func(other *session) bool { return other.User != s.User })
	c.mu.Unlock()
	if len(own) > sessionsPerUser {
		c.endSession(own[0])
	}

	http.SetCookie(w, cookie(r, s.secret))
	http.Redirect(w, r, "/", http.StatusSeeOther)
	return nil
}

func (c *Console) newSession(ctx context.Context, login Login) (*session, error) {
	ours, nodes, err := inherit.Both()
	if err != nil {
		return nil, err
	}
	login.Serve(nodes)
	lake, err := rpc.Dial(ctx, rpc.DefaultAddr, rpc.WithConnection(ours), rpc.WithSmallBuffers())
	if err != nil {
		ours.Close()
		return nil, err
	}
	user, err := lake.WhoAmI(ctx)
	if err != nil {
		lake.Close()
		return nil, err
	}

	expires := time.Now().Add(tuning.Period(sessionLife))
	if !login.Expires.IsZero() && login.Expires.Before(expires) {
		expires = login.Expires
	}
	return &session{
		User:      personText(user.Name),
		Role:      login.Role,
		CSRF:      rand.Text(),
		secret:    rand.Text(),
		uploads:   filepath.Join(c.cfg.UploadDir, rand.Text()),
		expires:   expires,
		lake:      lake,
		serve:     login.Serve,
		completer: shell.NewCompleter(lake),
	}, nil
}

func (c *Console) endSession(s *session) {
	c.endSessions(func(other *session) bool { return other == s })
}

func (c *Console) endSessions(ends func(*session) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sessions = slices.DeleteFunc(c.sessions, func(s *session) bool {
		if !ends(s) {
			return false
		}
		s.expiry.Stop()
		s.lake.Close()
		s.outcomes.drop(func(outcome) bool { return true })
		_ = os.RemoveAll(s.uploads) // otherwise the next start removes it
		return true
	})
}

func (c *Console) logout(v *visit) {
	c.endSession(v.session)
	expired := cookie(v.r, "") // a browser evicts the pages that it keeps for Back when their cookie changes
	expired.MaxAge = -1
	http.SetCookie(v.w, expired)
	v.redirect("/")
}

func (c *Console) sessionOf(r *http.Request) (*session, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if sent, err := r.Cookie(cookie(r, "").Name); err == nil {
		for _, s := range c.sessions {
			if sameSecret(s.secret, sent.Value) && time.Now().Before(s.expires) {
				return s, nil
			}
		}
	}
	return nil, fault.Errorf(fault.Unauthenticated,
		"You are not logged in. Run this command, and open the link that it prints.").
		WithHint("tarn console")
}

// authenticated serves a page to sessions whose credentials are still valid. A POST also needs the session's CSRF
// token.
func (c *Console) authenticated(handler func(*visit)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v := &visit{w: w, r: r, hasProvider: c.hasProvider()}
		s, err := c.sessionOf(r)
		if err == nil {
			err = c.checkCredentials(r.Context(), s)
		}
		if err == nil && r.Method == http.MethodPost {
			err = v.checkToken(s.CSRF)
		}
		if err != nil {
			v.fail(err)
			return
		}
		v.session = s
		if id := r.URL.Query().Get(outcomeParameter); id != "" && r.Method == http.MethodGet {
			if kept, found := s.outcomes.find(id); found {
				v.send(kept)
				return
			}
			v.isExpired = true
		}
		handler(v)
	}
}

// checkCredentials ends a session whose token or certificate was revoked.
func (c *Console) checkCredentials(ctx context.Context, s *session) error {
	_, err := s.lake.WhoAmI(ctx)
	if fault.IsCode(err, fault.Unauthenticated) {
		c.endSession(s)
	}
	return err
}

// checkToken reads a form up to its CSRF token. In an upload, the token is the first part.
func (v *visit) checkToken(want string) error {
	var sent string
	if limit, isUpload := uploadLimits[v.r.URL.Path]; isUpload {
		sent = v.openUpload(limit)
	} else {
		v.r.Body = http.MaxBytesReader(v.w, v.r.Body, maxFormBytes)
		if err := v.r.ParseForm(); err != nil {
			return fault.Errorf(fault.InvalidArgument, "reading the form: %w", err).
				WithHint("a form may have %d KiB; run a longer script with tarn sql", maxFormBytes>>10)
		}
		sent = v.r.PostForm.Get("csrf")
	}
	if !sameSecret(sent, want) {
		return fault.Errorf(fault.PermissionDenied, "the form does not belong to this session; reload the page")
	}
	_ = http.NewResponseController(v.w).SetWriteDeadline(time.Time{}) // statements and loads may take long
	return nil
}
