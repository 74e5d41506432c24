// Package dlock runs work under a lock of a dlock cluster, through dlock-web(8). The guide is dlock-clients(7).
//
//	client := dlock.New("/run/dlock-web/http.sock")
//	err := client.Do(ctx, "shop/deploy", dlock.Options{Wait: time.Minute}, deploy)
//
// A lock is a lease: it expires unless it is renewed. A holder that is cut off gets no answer, so it must notice by its
// own clock that its time is running out. The context of the work then ends, before another client can get the lock.
package dlock

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"time"
)

// These are the kinds of an Error. Test for them with errors.Is.
var (
	// ErrHeld means that another client holds the lock, or held it until the wait was over.
	ErrHeld = errors.New("the lock is held")
	// ErrLost means that the lock has ended before the work, or may have.
	ErrLost = errors.New("the lock is lost")
	// ErrNoAnswer means that dlock-web or its cluster did not answer in time. The work has not begun.
	ErrNoAnswer = errors.New("no answer")
	// ErrRefused means that the request is invalid, or that a rule or a limit forbids it.
	ErrRefused = errors.New("the request is refused")
)

// Forever is a Wait that ends only with the lock, or with the context.
const Forever = time.Duration(math.MaxInt64)

const (
	patience          = 12 * time.Second // for an answer. After 10 s, dlock-web says why it has none
	retryPause        = 200 * time.Millisecond
	longestWait       = time.Hour // that one request may ask for
	shortestRelease   = time.Second
	longestWithdrawal = 3 * time.Second // it delays a caller who has cancelled
	longestAnswer     = 64 * 1024
)

// Options describe how a lock is acquired. The zero value tries once for an exclusive lock.
type Options struct {
	Wait      time.Duration // how long to wait in the queue of the lock
	TTL       time.Duration // the time of the lease, from 1 second to 24 hours. The default is 30 seconds
	LockDelay time.Duration // if the lock is lost, nobody gets it for this time
	Slots     int           // how many holders may share the lock
	Shared    bool          // any number of readers may share the lock. This replaces Slots
	Note      string        // up to 255 bytes for people
}

// Error says why work has not run, or has not run under its lock until the end.
type Error struct {
	Kind   error  // ErrHeld, ErrLost, ErrNoAnswer or ErrRefused
	Lock   string // the name of the lock
	Detail string // for people
	Work   error  // with ErrLost: the error that the work has returned, or nil
}

func (e *Error) Error() string { return fmt.Sprintf("%s: %v: %s", e.Lock, e.Kind, e.Detail) }

// Is matches the kind. A loss also matches context.Canceled, because it is the error of a context.
func (e *Error) Is(target error) bool {
	return target == e.Kind || (e.Kind == ErrLost && target == context.Canceled)
}

// Unwrap returns the error of the work.
func (e *Error) Unwrap() error { return e.Work }

// Client keeps its connections to one dlock-web. Any number of goroutines may share it.
type Client struct {
	transport *http.Transport
	server    string
}

// New returns a client for a URL such as http://127.0.0.1:7480, or for the absolute path of a Unix socket.
// It connects when it is first used.
func New(server string) *Client {
	// dlock-web closes a connection after 30 idle seconds.
	transport := &http.Transport{MaxIdleConnsPerHost: 64, IdleConnTimeout: 20 * time.Second}
	if !strings.HasPrefix(server, "/") {
		return &Client{transport, strings.TrimRight(server, "/")}
	}
	transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", server)
	}
	return &Client{transport, "http://localhost"}
}

// Do acquires the lock, calls work with the fencing token, and releases the lock when work returns or panics.
//
// The context of the work ends with ctx, and also if the lock is lost. Its Err, and context.Cause, then match ErrLost.
// If the lock did not last until work returned, Do returns ErrLost, whatever work has returned.
// If ctx ends during the wait, Do leaves the queue and returns ctx.Err().
func (c *Client) Do(ctx context.Context, name string, options Options, work func(ctx context.Context, token uint64) error) (err error) {
	lock, err := c.locate(name)
	if err != nil {
		return err
	}
	grant, err := lock.acquire(ctx, options)
	if err != nil {
		return err
	}

	held := newLease(ctx, lock, grant)
	defer func() {
		if loss := held.finish(); loss != nil {
			err = withWorkError(loss, err)
		}
	}()
	if err := held.startRenewing(ctx); err != nil {
		return err
	}
	return work(held.context, grant.Token)
}

func withWorkError(loss *Error, workErr error) error {
	if errors.Is(workErr, loss) {
		return workErr
	}
	return &Error{Kind: ErrLost, Lock: loss.Lock, Detail: loss.Detail, Work: workErr}
}

// --- requests ---

// An endpoint is the address of one lock at dlock-web.
type endpoint struct {
	transport *http.Transport
	name      string
	url       string
}

// An "@" in the path is the sign of a password with a slash. A part of that password would be taken for the host.
var serverURL = regexp.MustCompile(`^https?://[^/?#]+(/[^@?#]*)?$`)

func (c *Client) locate(name string) (endpoint, error) {
	lock := endpoint{c.transport, name, c.server + "/v1/locks/" + url.PathEscape(name)}
	if _, err := url.Parse(c.server); err != nil || !serverURL.MatchString(c.server) {
		return lock, lock.fail(ErrRefused, "the server must be the absolute path of a socket, or an http or https URL with any password percent-encoded")
	}
	if name == "" {
		return lock, lock.fail(ErrRefused, "the name of a lock must not be empty")
	}
	return lock, nil
}

func (lock endpoint) fail(kind error, detail string) *Error {
	return &Error{Kind: kind, Lock: lock.name, Detail: detail}
}

type fields = map[string]any

// An answer has the fields of a grant, or those of a refusal.
type answer struct {
	Token     uint64 `json:"token"`
	TTLMs     int64  `json:"ttl_ms"`
	ExpiresMs int64  `json:"expires_ms"`
	Cause     string `json:"cause"`
	Detail    string `json:"detail"`

	status       int // 0 if no answer has come
	sent         time.Time
	isUnsent     bool // no connection was made, so the request has had no effect
	followsDoubt bool // an earlier attempt may have had an effect
}

func (a answer) isFinal() bool { return a.status != 0 && a.status < 500 }

func (a answer) isGrant() bool { return a.status/100 == 2 && a.Token != 0 && a.TTLMs > 0 }

// send makes one request. It follows no redirect, and uses no proxy.
func (lock endpoint) send(ctx context.Context, method, query string, body fields) answer {
	result := answer{sent: time.Now()}
	var content []byte
	if body != nil {
		content, _ = json.Marshal(body) // it has only numbers and strings
	}
	request, err := http.NewRequestWithContext(ctx, method, lock.url+query, bytes.NewReader(content))
	if err != nil {
		return answer{Detail: err.Error()}
	}
	request.Header.Set("Content-Type", "application/json")
	if user := request.URL.User; user != nil {
		password, _ := user.Password()
		request.SetBasicAuth(user.Username(), password)
	}

	response, err := lock.transport.RoundTrip(request)
	if err != nil {
		var failure *net.OpError
		return answer{Detail: err.Error(), isUnsent: errors.As(err, &failure) && failure.Op == "dial"}
	}
	defer response.Body.Close()
	if content, err = io.ReadAll(io.LimitReader(response.Body, longestAnswer)); err != nil {
		return answer{Detail: err.Error()}
	}
	result.status, result.Detail = response.StatusCode, "status "+response.Status
	_ = json.Unmarshal(content, &result) // a proxy may answer with HTML, and then only the status counts
	return result
}

// repeat makes attempts until one has a final answer, or the time or ctx is over.
// Without a final answer, it returns the last one that came, because that says more than a timeout.
func repeat(ctx context.Context, end time.Time, attempt func(context.Context) answer) answer {
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()

	last := attempt(ctx)
	for !last.isFinal() && sleep(ctx, retryPause) {
		followsDoubt := last.followsDoubt || !last.isUnsent
		if next := attempt(ctx); next.status != 0 || last.status == 0 {
			last = next
		}
		last.followsDoubt = followsDoubt
	}
	return last
}

// sleep returns false if ctx has ended.
func sleep(ctx context.Context, duration time.Duration) bool {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
	return ctx.Err() == nil
}

func clamp(value, least, most time.Duration) time.Duration {
	if value < least {
		return least
	}
	if value > most {
		return most
	}
	return value
}

// --- acquiring and releasing ---

// describe returns the body of a PUT. Each repetition has the same holder, so it finds the grant of an earlier one.
func (options Options) describe(holder string, wait time.Duration) fields {
	body := fields{"holder": holder, "wait_ms": wait.Milliseconds(), "lock_delay_ms": options.LockDelay.Milliseconds()}
	if options.TTL != 0 {
		body["ttl_ms"] = options.TTL.Milliseconds()
	}
	if options.Shared {
		body["slots"] = "shared"
	} else if options.Slots != 0 {
		body["slots"] = options.Slots
	}
	if options.Note != "" {
		body["note"] = options.Note
	}
	return body
}

func (lock endpoint) acquire(ctx context.Context, options Options) (answer, error) {
	if err := ctx.Err(); err != nil {
		return answer{}, err
	}
	var random [16]byte
	if _, err := rand.Read(random[:]); err != nil {
		return answer{}, err
	}
	holder := hex.EncodeToString(random[:])

	result := lock.wait(ctx, holder, options)
	switch {
	case result.isGrant():
		return result, nil
	case result.status == http.StatusConflict:
		return result, lock.fail(ErrHeld, result.Detail)
	case result.isFinal():
		return result, lock.fail(ErrRefused, result.Detail)
	case ctx.Err() != nil:
		lock.withdraw(holder, options)
		return result, ctx.Err()
	default:
		return result, lock.fail(ErrNoAnswer, result.Detail)
	}
}

// wait asks for the lock. A long wait is made of several parts, each of which joins the queue anew.
func (lock endpoint) wait(ctx context.Context, holder string, options Options) answer {
	begin := time.Now()
	for {
		left := clamp(options.Wait, 0, Forever) - time.Since(begin)
		partEnd := time.Now().Add(clamp(left, 0, longestWait))
		result := repeat(ctx, partEnd.Add(patience), func(ctx context.Context) answer {
			return lock.send(ctx, http.MethodPut, "", options.describe(holder, clamp(time.Until(partEnd), 0, longestWait)))
		})
		// A repetition at the very end of a part does not wait, so its refusal is no timeout.
		isPartOver := result.Cause == "timed-out" || !time.Now().Before(partEnd)
		isUndecided := !result.isFinal() || (result.status == http.StatusConflict && isPartOver)
		if left <= longestWait || !isUndecided || ctx.Err() != nil {
			return result
		}
	}
}

// withdraw ends a wait that was cancelled. Its grant may have been on the way, and nobody would release that.
// The same request without a wait replaces the first one, and tells whether this holder has the lock.
func (lock endpoint) withdraw(holder string, options Options) {
	result := repeat(context.Background(), time.Now().Add(longestWithdrawal), func(ctx context.Context) answer {
		return lock.send(ctx, http.MethodPut, "", options.describe(holder, 0))
	})
	if result.isGrant() {
		lock.release(result.Token, longestWithdrawal)
	}
}

func (lock endpoint) release(token uint64, limit time.Duration) answer {
	return repeat(context.Background(), time.Now().Add(limit), func(ctx context.Context) answer {
		return lock.send(ctx, http.MethodDelete, fmt.Sprintf("?token=%d", token), nil)
	})
}

// --- the lease ---

// A lease renews a lock, and ends the context of its work. Its times count from the sending of the last good request,
// because an answer may be late. With a TTL of 30 s, and an answer that promises 29.7 s:
//
//	 6.7 s  renewAt: three fifths of the TTL are left for attempts to renew
//	24.7 s  stopAt: a sixth of the TTL is left for the work to stop
//	29.7 s  expiresAt: another client may get the lock
type lease struct {
	lock    endpoint
	token   uint64
	ttl     time.Duration
	context context.Context // of the work

	ending       *ending
	endContext   context.CancelFunc
	renewing     context.Context // it outlives the caller's context, because work needs its lock until it returns
	stopRenewing context.CancelFunc

	mutex     sync.Mutex
	expiresAt time.Time
	loss      *Error
}

func newLease(ctx context.Context, lock endpoint, grant answer) *lease {
	l := &lease{lock: lock, token: grant.Token, ttl: time.Duration(grant.TTLMs) * time.Millisecond}
	l.extend(grant)
	l.renewing, l.stopRenewing = context.WithCancel(context.Background())
	l.ending = newEnding(ctx)
	inner, cancel := context.WithCancel(l.ending)
	l.context, l.endContext = workContext{inner, l}, cancel
	return l
}

func (l *lease) extend(grant answer) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.expiresAt = grant.sent.Add(time.Duration(grant.ExpiresMs) * time.Millisecond)
}

func (l *lease) stopAt() time.Time {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.expiresAt.Add(-l.ttl / 6)
}

func (l *lease) renewAt() time.Time { return l.stopAt().Add(-l.ttl * 3 / 5) }

// lose records the first reason, and ends the context of the work. A loss is final.
func (l *lease) lose(detail string) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.loss == nil {
		l.loss = l.lock.fail(ErrLost, detail)
		l.ending.end(l.loss)
	}
}

// check returns the loss, or nil. It reads the clock, because no timer fires while the process is frozen.
func (l *lease) check() *Error {
	if l.renewing.Err() == nil && !time.Now().Before(l.stopAt()) {
		l.lose("it was not renewed in time")
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.loss
}

func (l *lease) renew(ctx context.Context, end time.Time) answer {
	return repeat(ctx, end, func(ctx context.Context) answer {
		// A connection can hang. A new one may work.
		ctx, cancel := context.WithTimeout(ctx, l.ttl/3)
		defer cancel()
		return l.lock.send(ctx, http.MethodPost, "", fields{"token": l.token})
	})
}

// startRenewing returns nil if the work may begin.
// A grant after a long wait proves little time, because its request is old. So that grant is renewed first.
func (l *lease) startRenewing(ctx context.Context) error {
	if !time.Now().Before(l.renewAt()) {
		result := l.renew(ctx, time.Now().Add(patience))
		if !result.isGrant() {
			l.stopRenewing()
			return l.explainFailedStart(ctx, result)
		}
		l.extend(result)
	}
	go l.keepRenewing()
	return l.context.Err()
}

func (l *lease) explainFailedStart(ctx context.Context, result answer) error {
	if result.isFinal() {
		l.lose(result.Detail)
		return l.check()
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return l.lock.fail(ErrNoAnswer, result.Detail)
}

func (l *lease) keepRenewing() {
	for sleep(l.renewing, time.Until(l.renewAt())) && l.check() == nil {
		result := l.renew(l.renewing, l.stopAt())
		switch {
		case l.renewing.Err() != nil:
			return
		case !result.isFinal():
			l.lose("it was not renewed in time: " + result.Detail)
			return
		case !result.isGrant():
			l.lose(result.Detail)
			return
		case l.check() == nil:
			l.extend(result)
		}
	}
}

// finish releases the lock. It returns the loss if the lock has not lasted until now.
// A release that gets no answer is no error: the work had its lock, and the lease expires by itself.
func (l *lease) finish() *Error {
	hasWorked := l.renewing.Err() == nil
	loss := l.check()
	l.stopRenewing()
	l.endContext()
	l.ending.end(context.Canceled)

	left := time.Until(l.stopAt()) + l.ttl/6
	result := l.lock.release(l.token, clamp(left, shortestRelease, patience))

	// An operator has broken the lock since the last renewal. But a repeated release also gets 404 after its success.
	if loss == nil && hasWorked && result.status == http.StatusNotFound && !result.followsDoubt {
		return l.lock.fail(ErrLost, result.Detail)
	}
	return loss
}

// --- the context of the work ---

// An ending is a context that ends with its parent, or with any error. Go 1.19 has no context.WithCancelCause.
// A context that is derived from it gets that error, both as its Err and as its cause.
type ending struct {
	context.Context
	once sync.Once
	done chan struct{}
	err  error // is set before done is closed
}

func newEnding(parent context.Context) *ending {
	e := &ending{Context: parent, done: make(chan struct{})}
	go func() {
		select {
		case <-parent.Done():
			e.end(parent.Err())
		case <-e.done:
		}
	}()
	return e
}

func (e *ending) end(err error) {
	e.once.Do(func() {
		e.err = err
		close(e.done)
	})
}

func (e *ending) Done() <-chan struct{} { return e.done }

func (e *ending) Err() error {
	select {
	case <-e.done:
		return e.err
	default:
		return nil
	}
}

// A workContext knows of its end at once, also in the first moment after a freeze.
type workContext struct {
	context.Context
	lease *lease
}

func (c workContext) Err() error {
	if c.lease.check() != nil || c.lease.ending.Context.Err() != nil {
		<-c.Done()
	}
	return c.Context.Err()
}
