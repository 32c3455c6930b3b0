package console

import (
	"context"
	"crypto/sha256"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
)

// maxSubmissions is the number of writes that a session remembers.
const maxSubmissions = 256

// submission is a write that a form has requested. A form that is sent with other content is another submission,
// because a user may stop a page from loading, and edit its form.
type submission struct {
	form    int64 // see session.NewForm
	content [sha256.Size]byte
	done    chan struct{}

	// These are valid after done is closed.
	location string // of the page with the outcome; "": there is none
	isVoid   bool   // nothing was written, so the form may be sent again
}

// submissions has the latest writes of a session. It is safe for concurrent use.
type submissions struct {
	mu        sync.Mutex
	latest    []*submission // oldest first
	forgotten int64         // the highest form that was evicted from latest
}

// begin returns the submission of a form. If it is new, the caller must end it.
func (all *submissions) begin(form int64, content string) (_ *submission, isNew bool, _ error) {
	digest := sha256.Sum256([]byte(content))
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, s := range all.latest {
		if s.form == form && s.content == digest {
			return s, false, nil
		}
	}
	if form <= all.forgotten {
		return nil, false, fault.Errorf(fault.Conflict,
			"the form is too old to tell whether it was already sent, so nothing was done; open its page again")
	}

	if len(all.latest) == maxSubmissions {
		all.forgotten = max(all.forgotten, all.latest[0].form)
		all.latest = slices.Delete(all.latest, 0, 1)
	}
	s := &submission{form: form, content: digest, done: make(chan struct{})}
	all.latest = append(all.latest, s)
	return s, true, nil
}

func (all *submissions) end(s *submission) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if s.isVoid {
		all.latest = slices.DeleteFunc(all.latest, func(other *submission) bool { return other == s })
	}
	close(s.done)
}

// NewForm returns the number for a form that is being rendered. The form sends it as the query parameter form.
func (s *session) NewForm() int64 { return s.forms.Add(1) }

// formNumber returns the number of the request's form. A request without a number counts as a new form.
func (v *visit) formNumber() int64 {
	number, err := strconv.ParseInt(v.r.URL.Query().Get("form"), 10, 64)
	if err != nil {
		return v.NewForm()
	}
	return number
}

// once calls write, unless the form was already sent with the same content. Then it shows the outcome of that write.
//
// The write continues if the browser leaves, because the second click of a double click aborts the first request.
func (v *visit) once(content string, write func()) {
	s, isNew, err := v.submissions.begin(v.formNumber(), content)
	if err != nil {
		v.fail(err)
		return
	}
	if isNew {
		defer v.submissions.end(s)
		v.submission = s
		v.r = v.r.WithContext(context.WithoutCancel(v.r.Context()))
		write()
		return
	}

	select {
	case <-s.done:
	case <-v.r.Context().Done():
		return
	}
	if s.isVoid {
		v.once(content, write)
		return
	}
	_, _ = io.Copy(io.Discard, v.r.Body) // a browser reads no response until it has sent its file
	if s.location == "" {
		v.fail(fault.Errorf(fault.Conflict, "the form was already sent, and was not repeated; its result was not kept"))
		return
	}
	v.redirect(s.location)
}

// writing is once for a handler whose form has no file.
func writing(handler func(*visit)) func(*visit) {
	return func(v *visit) { v.once(v.r.PostForm.Encode(), func() { handler(v) }) }
}

// redirect ends a POST, so that the browser's history has a GET in its place.
func (v *visit) redirect(location string) {
	if v.submission != nil {
		v.submission.location = location
	}
	http.Redirect(v.w, v.r, location, http.StatusSeeOther)
}
