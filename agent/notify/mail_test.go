package notify

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/http/httptest"
	"net/mail"
	"net/textproto"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/agent/config"
)

// mailServer follows RFC 5321, RFC 3207 (STARTTLS), RFC 4954 (AUTH) and Microsoft's MS-XLOGIN.
type mailServer struct {
	implicitTLS, startTLS bool
	mechanisms            string
	refuse, reason        string // a command, and the reply after which the server hangs up
}

// mailSession records one connection to a mailServer.
type mailSession struct {
	address, greeting, login string
	encrypted                bool
	recipients               []string
	message                  []byte
}

func (s mailServer) serve(conn net.Conn, secure *tls.Config, seen *mailSession) {
	defer func() { _ = conn.Close() }()
	c := textproto.NewConn(conn)
	if s.implicitTLS {
		c, seen.encrypted = textproto.NewConn(tls.Server(conn, secure)), true
	}
	reply := func(text string) { _ = c.PrintfLine("%s", text) } // The next read fails too.
	decode := func(text string) string {
		raw, _ := base64.StdEncoding.DecodeString(text) // Nonsense fails the comparison.
		return string(raw)
	}
	ask := func(prompt string) string {
		reply("334 " + base64.StdEncoding.EncodeToString([]byte(prompt)))
		line, _ := c.ReadLine() // likewise
		return decode(line)
	}
	reply("220 mock ESMTP")
	for line, err := c.ReadLine(); err == nil; line, err = c.ReadLine() {
		command, rest, _ := strings.Cut(line, " ")
		switch command {
		case s.refuse:
			reply(s.reason)
			return
		case "EHLO":
			seen.greeting = rest
			reply("250-mock")
			if s.startTLS && !seen.encrypted {
				reply("250-STARTTLS")
			} else if s.mechanisms != "" {
				reply("250-AUTH " + s.mechanisms)
			}
			reply("250 8BITMIME")
		case "STARTTLS":
			reply("220 2.0.0 Ready to start TLS")
			c, seen.encrypted = textproto.NewConn(tls.Server(conn, secure)), true
		case "AUTH":
			mechanism, initial, _ := strings.Cut(rest, " ")
			switch {
			case s.mechanisms != "" && !slices.Contains(strings.Fields(s.mechanisms), mechanism):
				reply("504 5.7.4 Unrecognized authentication type")
				continue
			case mechanism == "LOGIN":
				seen.login = "LOGIN " + ask("Username:") + " " + ask("Password:")
			default:
				seen.login = mechanism + strings.ReplaceAll(decode(initial), "\x00", " ")
			}
			reply("235 2.7.0 Authentication successful")
		case "RCPT":
			seen.recipients = append(seen.recipients, rest)
			reply("250 OK")
		case "DATA":
			reply("354 Start mail input")
			seen.message, _ = c.ReadDotBytes() // A broken message fails the comparison.
			reply("250 OK")
		case "MAIL":
			reply("250 OK")
		case "QUIT":
			reply("221 Bye")
		default:
			reply("500 Unrecognized command")
		}
	}
}

// sendTo delivers a message to the mock on loopback, whatever host and port the address names.
// The mock's certificate is for example.com and the loopback addresses.
func sendTo(t *testing.T, server mailServer, address, domain string, m Message) (mailSession, error) {
	t.Helper()
	https := httptest.NewTLSServer(nil) // for its certificate
	https.Close()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	n, err := New(&config.Config{StateDir: t.TempDir(), Domain: domain, NotifyTo: []config.Secret{config.Secret(address)}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	seen := &mailSession{}
	to := n.targets[0]
	to.mailer.roots = x509.NewCertPool()
	to.mailer.roots.AddCert(https.Certificate())
	to.mailer.dial = func(_ context.Context, _, address string) (net.Conn, error) {
		client, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			return nil, err
		}
		conn, err := listener.Accept()
		if err != nil {
			return nil, err
		}
		session := &mailSession{address: address}
		seen = session
		serving.Go(func() { server.serve(conn, &tls.Config{Certificates: https.TLS.Certificates}, session) })
		return client, nil
	}
	_ = to.send(t.Context(), m) // Err reports it as the operator sees it.
	serving.Wait()
	return *seen, n.Err()
}

const mailQuery = "?from=workshop@example.net&to=me@example.net"

func TestMailIsDelivered(t *testing.T) {
	plain, login := "PLAIN me p@ss", "LOGIN me p@ss"
	for name, c := range map[string]struct {
		server             mailServer
		url, dialled, auth string
		encrypted          bool
	}{
		"PLAIN only":          {mailServer{startTLS: true, mechanisms: "PLAIN"}, "smtp://me:p%40ss@example.com", "example.com:587", plain, true},
		"Microsoft 365":       {mailServer{startTLS: true, mechanisms: "LOGIN XOAUTH2"}, "smtp://me:p%40ss@example.com:587", "example.com:587", login, true},
		"Exchange":            {mailServer{startTLS: true, mechanisms: "GSSAPI NTLM LOGIN"}, "smtp://me:p%40ss@example.com:25", "example.com:25", login, true},
		"no mechanism listed": {mailServer{startTLS: true}, "smtp://me:p%40ss@example.com", "example.com:587", plain, true},
		"port 465":            {mailServer{implicitTLS: true, mechanisms: "LOGIN"}, "smtp://me:p%40ss@example.com:465", "example.com:465", login, true},
		"STARTTLS on 465":     {mailServer{startTLS: true, mechanisms: "PLAIN"}, "smtp://me:p%40ss@example.com:465", "example.com:465", plain, true},
		"smtps":               {mailServer{implicitTLS: true, mechanisms: "CRAM-MD5 PLAIN"}, "smtps://me:p%40ss@example.com", "example.com:465", plain, true},
		"smtps with a port":   {mailServer{implicitTLS: true, mechanisms: "PLAIN"}, "smtps://me:p%40ss@example.com:2465/", "example.com:2465", plain, true},
		"relay":               {mailServer{}, "smtp://example.com:25", "example.com:25", "", false},
		"username alone":      {mailServer{startTLS: true, mechanisms: "PLAIN"}, "smtp://me@example.com", "example.com:587", "", true},
		"localhost":           {mailServer{mechanisms: "LOGIN"}, "smtp://me:p%40ss@localhost:25", "localhost:25", login, false},
		"IPv6":                {mailServer{mechanisms: "PLAIN"}, "smtp://me:p%40ss@[::1]:25", "[::1]:25", plain, false},
		"hangs up at QUIT":    {mailServer{refuse: "QUIT", reason: "421 Closing"}, "smtp://example.com", "example.com:587", "", false},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := sendTo(t, c.server, c.url+mailQuery, "", Message{Title: "Test"})
			if err != nil || got.address != c.dialled || got.login != c.auth || got.encrypted != c.encrypted || len(got.message) == 0 {
				t.Errorf("got %+v, %v; want %+v", got, err, c)
			}
		})
	}
}

func TestMailFailureKeepsTheReason(t *testing.T) {
	refusing := func(command, reason string) mailServer {
		return mailServer{startTLS: true, mechanisms: "PLAIN", refuse: command, reason: reason}
	}
	for _, c := range []struct {
		server    mailServer
		url, want string
	}{
		{refusing("EHLO", "421 4.7.0 Try again later"), "smtp://example.com", "4.7.0 Try again later"},
		{refusing("AUTH", "535 5.7.139 Basic authentication is disabled"), "smtp://me:secret@example.com", "5.7.139 Basic authentication is disabled"},
		{refusing("MAIL", "550 5.7.60 No permission to send as this sender"), "smtp://example.com", "5.7.60 No permission"},
		{refusing("RCPT", "550 5.1.1 No such user"), "smtp://example.com", "5.1.1 No such user"},
		{refusing("DATA", "554 5.7.1 Rejected as spam"), "smtp://example.com", "5.7.1 Rejected as spam"},
		{mailServer{startTLS: true, mechanisms: "XOAUTH2"}, "smtp://me:secret@example.com", "offers only XOAUTH2"},
		{mailServer{mechanisms: "PLAIN LOGIN CRAM-MD5"}, "smtp://me:secret@example.com", "the password was not sent"},
		{mailServer{mechanisms: "LOGIN"}, "smtp://me:secret@example.com:465", "the password was not sent"},
		{mailServer{startTLS: true, mechanisms: "PLAIN"}, "smtps://me:secret@example.com:587", "use smtp://"},
		{mailServer{startTLS: true, mechanisms: "PLAIN"}, "smtp://me:secret@other.test", "certificate"},
		{mailServer{implicitTLS: true, mechanisms: "PLAIN"}, "smtp://me:secret@other.test:465", "certificate"},
	} {
		got, err := sendTo(t, c.server, c.url+mailQuery, "", Message{Title: "Test"})
		if text := fmt.Sprint(err); !strings.Contains(text, c.want) || strings.Contains(text, "secret") || got.login != "" || got.message != nil {
			t.Errorf("%s: got %+v, %v; want %q", c.url, got, err, c.want)
		}
	}
}

func TestMailGreetsWithADomain(t *testing.T) {
	for _, c := range []struct{ domain, from, want string }{
		{"comfy.example.org", "a@example.net", "comfy.example.org"},
		{"", "a@example.net", "example.net"},
		{"localhost", "a@example.net", "example.net"},
		{"192.0.2.1", "root@localhost", "[127.0.0.1]"},
	} {
		got, err := sendTo(t, mailServer{}, "smtp://example.com?to=me@example.net&from="+c.from, c.domain, Message{})
		if err != nil || got.greeting != c.want {
			t.Errorf("%+v: greeted with %q, %v", c, got.greeting, err)
		}
	}
}

func TestMailKeepsItsText(t *testing.T) {
	sent := Message{Title: "Zoë's disk\r\nBcc: other@example.net", Text: "90% full\n.\n= 5 €", Workshop: "https://comfy.example.net"}
	got, err := sendTo(t, mailServer{}, "smtp://example.com"+mailQuery+"&to=me+class@example.net", "", sent)
	if want := []string{"TO:<me@example.net>", "TO:<me+class@example.net>"}; err != nil || !slices.Equal(got.recipients, want) {
		t.Fatalf("recipients %q, %v", got.recipients, err)
	}
	m, err := mail.ReadMessage(bytes.NewReader(got.message))
	if err != nil {
		t.Fatal(err)
	}
	subject, err := new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
	if err != nil || subject != "ComfyuME: "+sent.Title || m.Header.Get("Bcc") != "" || m.Header.Get("Date") == "" {
		t.Errorf("headers %q, %v", m.Header, err)
	}
	body, err := io.ReadAll(quotedprintable.NewReader(m.Body))
	if want := sent.Text + "\n\n" + sent.Workshop; err != nil || strings.TrimSpace(string(body)) != want {
		t.Errorf("body %q, %v", body, err)
	}
}

func TestSilentMailServerTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, err := newTarget("smtp://example.com:2465"+mailQuery, "", "")
		if err != nil {
			t.Fatal(err)
		}
		to.mailer.dial = func(context.Context, string, string) (net.Conn, error) {
			client, _ := net.Pipe()
			return client, nil
		}
		if err := to.send(t.Context(), Message{}); !strings.Contains(fmt.Sprint(err), "use smtps://") {
			t.Errorf("got %v", err)
		}
	})
}
