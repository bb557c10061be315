package notify

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"

	"github.com/ahelme/comfyume/cluster"
)

// Standard ports for submitting mail (RFC 8314).
const (
	startTLSPort    = "587"
	implicitTLSPort = "465"
)

// mailer sends email to an smtp:// or smtps:// address.
type mailer struct {
	url    *url.URL
	domain string // the workshop's, or ""
	dial   func(ctx context.Context, network, address string) (net.Conn, error)
	roots  *x509.CertPool // nil means the system's
}

// send delivers one message, using TLS whenever the server offers it.
func (s *mailer) send(ctx context.Context, m Message) error { return s.session(ctx, &m) }

// settingError says in plain words which setting doesn't suit the mail server.
type settingError string

func (e settingError) Error() string { return string(e) }

// messageRefused is the mail server's reason for refusing a sender, a recipient or a message.
type messageRefused struct {
	reason    string
	temporary bool
}

func (e messageRefused) Error() string { return e.reason }

// session signs in, and delivers m unless it is nil.
func (s *mailer) session(ctx context.Context, m *Message) error {
	conn, err := s.connect(ctx)
	if err == nil {
		defer func() { _ = conn.Close() }() // The result of the delivery is known by then.
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		err = s.deliver(ctx, conn, m)
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return settingError("the mail server did not respond in time: check the host and port, and use smtps:// if the port requires implicit TLS")
	}
	return err
}

// connect opens the connection, and starts TLS on it for smtps:// and for port 465.
func (s *mailer) connect(ctx context.Context) (net.Conn, error) {
	required := s.url.Scheme == "smtps"
	port := cmp.Or(s.url.Port(), startTLSPort)
	if required {
		port = cmp.Or(s.url.Port(), implicitTLSPort)
	}
	address := net.JoinHostPort(s.url.Hostname(), port)
	raw, err := s.dial(ctx, "tcp", address)
	if err != nil || !required && port != implicitTLSPort {
		return raw, err
	}
	conn := tls.Client(raw, s.tlsConfig())
	if err = conn.HandshakeContext(ctx); err == nil {
		return conn, nil
	}
	_ = raw.Close() // The handshake's error says more.
	if _, plain := errors.AsType[tls.RecordHeaderError](err); !plain {
		return nil, err
	}
	if required {
		return nil, settingError("port " + port + " does not support implicit TLS: use smtp:// instead of smtps://")
	}
	return s.dial(ctx, "tcp", address) // a server that uses STARTTLS on port 465
}

func (s *mailer) tlsConfig() *tls.Config {
	return &tls.Config{ServerName: s.url.Hostname(), RootCAs: s.roots, MinVersion: tls.VersionTLS12}
}

func (s *mailer) deliver(ctx context.Context, conn net.Conn, m *Message) error {
	from, to := s.url.Query().Get("from"), s.url.Query()["to"]
	greeting := s.greeting(from, conn.LocalAddr())
	options := []mail.Option{
		mail.WithDialContextFunc(func(context.Context, string, string) (net.Conn, error) { return conn, nil }),
		mail.WithHELO(greeting), mail.WithTLSConfig(s.tlsConfig()), mail.WithTLSPolicy(mail.TLSOpportunistic),
		mail.WithTimeout(2 * sendTimeout), // ctx ends first
		mail.WithoutNoop(), mail.WithoutRset(),
	}
	if _, encrypted := conn.(*tls.Conn); encrypted {
		options = append(options, mail.WithSSL())
	}
	if password, given := s.url.User.Password(); given {
		options = append(options, mail.WithSMTPAuthCustom(&offeredAuth{username: s.url.User.Username(), password: password}))
	}
	client, err := mail.NewClient(s.url.Hostname(), options...)
	if err != nil {
		return err
	}
	if err := client.DialWithContext(ctx); err != nil {
		return err
	}
	if m == nil {
		_ = client.Close() // Signing in worked, whatever the server answers to QUIT.
		return nil
	}
	msg := mail.NewMsg(mail.WithNoDefaultUserAgent())
	if err := errors.Join(msg.From(from), msg.To(to...)); err != nil {
		return err
	}
	msg.Subject("ComfyuME: " + m.Title)
	msg.SetMessageIDWithValue(rand.Text() + "@" + greeting)
	msg.SetBodyString(mail.TypeTextPlain, m.Text+"\n\n"+m.Workshop+"\n")
	if err := client.Send(msg); err != nil {
		reason, _, _ := strings.Cut(err.Error(), ", affected message ID") // which differs on each attempt
		failed, ok := errors.AsType[*mail.SendError](err)
		return messageRefused{reason: reason, temporary: ok && failed.IsTemp()}
	}
	_ = client.Close() // The server has accepted the message, whatever it answers to QUIT.
	return nil
}

var qualifiedDomain = regexp.MustCompile(`^([[:alnum:]-]+\.)+[[:alpha:]][[:alnum:]-]*$`)

// greeting returns the name for EHLO: a fully qualified domain, or else an address literal, as
// RFC 5321 section 4.1.4 requires. Relays reject "localhost" and bare host names.
func (s *mailer) greeting(from string, local net.Addr) string {
	for _, name := range []string{s.domain, from[strings.LastIndexByte(from, '@')+1:]} {
		if qualifiedDomain.MatchString(name) {
			return name
		}
	}
	at, _ := netip.ParseAddrPort(local.String()) // A TCP address always parses.
	ip := at.Addr().Unmap().WithZone("")
	if ip.Is6() {
		return "[IPv6:" + ip.String() + "]"
	}
	return "[" + ip.String() + "]"
}

// offeredAuth signs in with a mechanism that the server offers. The library's own choice prefers
// NTLM and CRAM-MD5, which servers often advertise although the account cannot use them, and it
// would use those without TLS.
type offeredAuth struct {
	username, password string
	smtp.Auth          // chosen by Start
}

func (a *offeredAuth) Start(server *smtp.ServerInfo) (string, []byte, error) {
	if !server.TLS && !slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, server.Name) {
		return "", nil, settingError("the mail server does not support TLS on this port, so the password was not sent: use port 587 or 465")
	}
	offers := func(mechanism string) bool {
		return slices.ContainsFunc(server.Auth, func(name string) bool { return strings.EqualFold(name, mechanism) })
	}
	switch {
	case offers("PLAIN"), len(server.Auth) == 0: // a server that lists nothing may still accept it, or will say why not
		a.Auth = smtp.PlainAuth("", a.username, a.password, server.Name, false)
	case offers("LOGIN"):
		a.Auth = smtp.LoginAuth(a.username, a.password, server.Name, false)
	case offers("CRAM-MD5"):
		a.Auth = smtp.CRAMMD5Auth(a.username, a.password)
	default:
		return "", nil, settingError(fmt.Sprintf("the mail server offers only %s authentication, but PLAIN, LOGIN or CRAM-MD5 is required", cluster.Plain(strings.Join(server.Auth, ", "), 100)))
	}
	return a.Auth.Start(server)
}
