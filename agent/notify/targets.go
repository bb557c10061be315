package notify

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/http"
	"net/mail"
	"net/smtp"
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
	failed atomic.Pointer[string]

	file string
	told map[string]Message // its goroutine's own
}

func newTarget(address, secret string) (*target, error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || !slices.Contains([]string{"https", "http", "ntfy", "ntfy+http", "smtp", "smtps"}, u.Scheme) {
		return nil, errors.New("not a supported URL; use https://HOST/PATH, ntfy://HOST/TOPIC or smtp://NAME:PASSWORD@HOST:587?from=ADDRESS&to=ADDRESS")
	}
	if strings.HasPrefix(u.Scheme, "smtp") {
		u.RawQuery = strings.ReplaceAll(u.RawQuery, "+", "%2B") // me+workshop@ has no space in it
		for _, one := range append(u.Query()["to"], u.Query().Get("to"), u.Query().Get("from")) {
			if a, err := mail.ParseAddress(one); err != nil || a.Address != one {
				return nil, errors.New("an smtp:// URL needs valid email addresses in ?from=ADDRESS&to=ADDRESS")
			}
		}
	}
	return &target{url: u, name: u.Scheme + "://" + u.Host, secret: secret}, nil
}

func (t *target) send(ctx context.Context, m Message) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	if strings.HasPrefix(t.url.Scheme, "smtp") {
		err = t.mail(ctx, m)
	} else {
		err = t.post(ctx, m)
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err // without the address
	}
	if t.failed.Store(nil); err != nil {
		t.failed.Store(new(cluster.Plain(err.Error(), 200)))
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
		return fmt.Errorf("the server returned HTTP %d", resp.StatusCode)
	}
	return nil
}

// mail uses TLS where the server offers it. net/smtp sends no password without, except to this machine.
func (t *target) mail(ctx context.Context, m Message) error {
	host, from, to := t.url.Hostname(), t.url.Query().Get("from"), t.url.Query()["to"]
	port := cmp.Or(t.url.Port(), map[string]string{"smtp": "587", "smtps": "465"}[t.url.Scheme])
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(host, port))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = raw.Close() })
	conn, secure := raw, &tls.Config{ServerName: host}
	if t.url.Scheme == "smtps" {
		conn = tls.Client(raw, secure)
	}
	c, err := smtp.NewClient(conn, host)
	if err != nil {
		return err
	}
	if offered, _ := c.Extension("STARTTLS"); offered {
		err = c.StartTLS(secure)
	}
	if password, given := t.url.User.Password(); given && err == nil {
		err = c.Auth(smtp.PlainAuth("", t.url.User.Username(), password, host))
	}
	if err == nil {
		err = c.Mail(from)
	}
	for i := 0; i < len(to) && err == nil; i++ {
		err = c.Rcpt(to[i])
	}
	if err != nil {
		return err
	}
	w, err := c.Data()
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "From: %s\nTo: %s\nSubject: %s\nDate: %s\nMessage-ID: <%s.%[1]s>\n", from, strings.Join(to, ", "), mime.QEncoding.Encode("utf-8", "ComfyuME: "+m.Title), time.Now().Format(time.RFC1123Z), rand.Text())
	fmt.Fprint(w, "MIME-Version: 1.0\nContent-Type: text/plain; charset=utf-8\nContent-Transfer-Encoding: quoted-printable\n\n")
	text := quotedprintable.NewWriter(w)
	fmt.Fprintf(text, "%s\n\n%s\n", m.Text, m.Workshop)
	err = errors.Join(text.Close(), w.Close())
	_ = c.Quit() // it has the message or not, whatever it says now
	return err
}
