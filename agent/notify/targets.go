package notify

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net"
	"net/http"
	"net/mail"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

// target is one address of --notify.
type target struct {
	url    *url.URL
	name   string // without what is secret in it
	secret string
	mailer *mailer // nil unless the address is for email
	failed atomic.Pointer[string]

	file string
	told map[string]Message // its goroutine's own
}

// sendTimeout bounds one delivery.
const sendTimeout = 20 * time.Second

func newTarget(address, secret, domain string) (*target, error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || !slices.Contains([]string{"https", "http", "ntfy", "ntfy+http", "smtp", "smtps"}, u.Scheme) {
		return nil, errors.New("not a supported URL; use https://HOST/PATH, ntfy://HOST/TOPIC or smtp://NAME:PASSWORD@HOST:587?from=ADDRESS&to=ADDRESS")
	}
	t := &target{url: u, name: u.Scheme + "://" + u.Host, secret: secret}
	if strings.HasPrefix(u.Scheme, "smtp") {
		t.mailer = &mailer{url: u, domain: domain, dial: new(net.Dialer).DialContext}
		u.RawQuery = strings.ReplaceAll(u.RawQuery, "+", "%2B") // me+workshop@ has no space in it
		for _, one := range append(u.Query()["to"], u.Query().Get("to"), u.Query().Get("from")) {
			if a, err := mail.ParseAddress(one); err != nil || a.Address != one {
				return nil, errors.New("an smtp:// URL needs valid email addresses in ?from=ADDRESS&to=ADDRESS")
			}
		}
	}
	return t, nil
}

func (t *target) send(ctx context.Context, m Message) (err error) {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	if t.mailer != nil {
		err = t.mailer.send(ctx, m)
	} else {
		err = t.post(ctx, m)
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err // without the address
	}
	if t.failed.Store(nil); err != nil {
		t.failed.Store(new(cluster.Plain(err.Error(), 500)))
	}
	return err
}

// post publishes at ntfy, or calls a webhook. That is signed as GitHub signs its own, over the time too.
func (t *target) post(ctx context.Context, m Message) error {
	u, header := *t.url, http.Header{"Content-Type": {"application/json"}}
	body, _ := json.Marshal(struct {
		Message
		At int64 `json:"at"`
	}{m, time.Now().UnixMilli()})
	if scheme, ntfy := map[string]string{"ntfy": "https", "ntfy+http": "http"}[u.Scheme]; ntfy {
		u.Scheme, body = scheme, []byte(m.Text+"\n\n"+m.Workshop)
		header = http.Header{"Title": {mime.BEncoding.Encode("utf-8", m.Title)}, "Priority": {map[status.Level]string{status.Fail: "4", status.Warn: "3", status.OK: "2"}[m.Level]}}
		if m.Link != "" {
			header.Set("Click", m.Link)
		}
	} else if t.secret != "" {
		mac := hmac.New(sha256.New, []byte(t.secret))
		mac.Write(body)
		header.Set("X-Hub-Signature-256", fmt.Sprintf("sha256=%x", mac.Sum(nil)))
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header, req.Close = header, true
	// A redirect would turn it into a GET, which is answered 200.
	resp, err := (&http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}).Do(req)
	if err != nil {
		return err
	}
	if _ = resp.Body.Close(); resp.StatusCode/100 != 2 {
		return statusError(resp.StatusCode)
	}
	return nil
}

// statusError is the HTTP status with which a message was refused.
type statusError int

func (e statusError) Error() string { return fmt.Sprintf("the server returned HTTP %d", int(e)) }
