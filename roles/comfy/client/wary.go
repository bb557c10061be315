package client

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// A ComfyUI runs code that nobody vouches for: custom nodes, and what workflows
// bring. So it is believed as little as any stranger. It cannot send us to other
// addresses of our network, and what it answers is bounded in bytes and in time.
const (
	// MaxAnswer is the largest JSON answer that is read: a history holds a whole
	// prompt, object_info every name of every model.
	MaxAnswer = 128 << 20
	maxWord   = 16 << 20 // of every other answer
	maxHeader = 64 << 10 // bytes of an answer's headers
	// wholeAnswer bounds a call from its first byte to its last. Files that jobs
	// made are not bound by it.
	wholeAnswer = 5 * time.Minute
	// savingUpload bounds the wait after an upload: ComfyUI copies the file, up to 10 GB, before it responds.
	savingUpload = 20 * time.Minute
)

// largest is how much is read of the answer at a path.
func largest(path string) int64 {
	for _, big := range []string{"/object_info", "/history", "/queue", "/prompt", "/comfyume/"} {
		if strings.HasPrefix(path, big) {
			return MaxAnswer
		}
	}
	return maxWord
}

// parseAddress takes the credentials out of an address. No error quotes one that
// may hold any: a password with an odd sign in it is exactly what cannot be read.
func parseAddress(text string) (base *url.URL, sign string, err error) {
	base, err = url.Parse(strings.TrimRight(text, "/"))
	if err != nil || base.Scheme != "http" && base.Scheme != "https" || base.Host == "" {
		if strings.Contains(text, "@") {
			return nil, "", errors.New("invalid ComfyUI address: use the form http://NAME:PASSWORD@127.0.0.1:8188 and percent-encode any special characters in the password (for example, %40 for @, %23 for # and %2C for a comma)")
		}
		return nil, "", fmt.Errorf("invalid ComfyUI address %q: use the form http://127.0.0.1:8188", text)
	}
	if u := base.User; u != nil {
		password, _ := u.Password()
		sign = "Basic " + base64.StdEncoding.EncodeToString([]byte(u.Username()+":"+password))
		base.User = nil
	}
	return base, sign, nil
}

// newHTTP makes a client without a total timeout, for files stream through it.
// A server that loads a model may not answer for tens of seconds.
func (c *Client) newHTTP(responseTimeout time.Duration) *http.Client {
	return &http.Client{
		// An answer that sends us elsewhere is an answer like any other: followed, it
		// would make this machine ask its cloud's metadata server, or its own site.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			Proxy:                  http.ProxyFromEnvironment, // never for loopback addresses
			DialContext:            c.dial,
			MaxIdleConnsPerHost:    8,
			IdleConnTimeout:        30 * time.Second,
			ResponseHeaderTimeout:  responseTimeout,
			MaxResponseHeaderBytes: maxHeader,
		},
	}
}

// opening is a connection that may bring only so much until the socket stands:
// the headers of that answer are read by a library that knows no limit.
type opening struct {
	net.Conn
	left int // bytes; open = as many as come
}

const open = -1

func (o *opening) Read(p []byte) (int, error) {
	if o.left == open {
		return o.Conn.Read(p)
	}
	if o.left == 0 {
		return 0, rawjson.ErrTooLarge
	}
	n, err := o.Conn.Read(p[:min(len(p), o.left)])
	o.left -= n
	return n, err
}

// A file comes at leastRate bytes a second on the whole once it was waited for
// for slowStart: one byte a minute would otherwise hold a job for ever.
const (
	leastRate = 1 << 10
	slowStart = 5 * time.Minute
)

// steady is a file under way. It counts only the time that was spent waiting for
// the server.
type steady struct {
	io.ReadCloser
	now    func() time.Time
	waited time.Duration
	n      int64
}

var errCrawls = errors.New("ComfyUI is sending the file too slowly")

// Read reads on, unless next to nothing has come for long.
func (s *steady) Read(p []byte) (int, error) {
	began := s.now()
	n, err := s.ReadCloser.Read(p)
	s.waited += s.now().Sub(began)
	s.n += int64(n)
	if err == nil && s.waited > slowStart && s.n < leastRate*int64(s.waited/time.Second) {
		return n, errCrawls
	}
	return n, err
}
