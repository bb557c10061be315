package notify

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/mail"
	"net/textproto"
	"net/url"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

// Connection is the name of the notifications form on the Connections page.
const Connection = "notifications"

// Connect adds notifications to the Connections page. Without --notify, they go to the address
// entered there. others lists the machines' reports. Connect must be called before Run.
func (n *Notifier) Connect(service *connections.Service, others func() []reports.Heard) {
	n.others = others
	when := func(method string) map[string]string { return map[string]string{"method": method} }
	service.Register(connections.Kind{
		Name: Connection, Title: "Notifications",
		Help: "Tells you about failed backups, idle GPUs, the budget and other problems while the dashboard is closed. Testing sends a message.",
		Fields: []connections.Field{
			{Name: "method", Label: "Send by", Choices: []connections.Choice{{Value: "ntfy", Label: "ntfy (phone app)"}, {Value: "email", Label: "Email"}, {Value: "webhook", Label: "Webhook"}}},
			{Name: "topic", Label: "Topic", Hint: "The topic that you subscribed to in the ntfy app, or its address. Anyone who guesses it can read your notifications.", Secret: true, When: when("ntfy")},
			{Name: "server", Label: "Mail server", Placeholder: "smtp.example.net:587", Address: true, When: when("email")},
			{Name: "username", Label: "Username", Optional: true, When: when("email")},
			{Name: "password", Label: "Password", Hint: "Many providers require an app password.", Secret: true, Optional: true, When: when("email")},
			{Name: "from", Label: "From address", When: when("email")},
			{Name: "to", Label: "To address", Hint: "Separate several addresses with commas.", When: when("email")},
			{Name: "webhook", Label: "Webhook address", Placeholder: "https://", Secret: true, When: when("webhook")},
			{Name: "signing_secret", Label: "Signing secret", Secret: true, Optional: true, When: when("webhook")},
		},
		Override: func() string {
			if len(n.cfg.NotifyTo) > 0 {
				return "--notify"
			}
			return ""
		},
		Test: n.testForm, Probe: n.probeForm,
	})
	if len(n.cfg.NotifyTo) == 0 {
		n.stored = func() (connections.Values, bool) { return service.Values(Connection) }
	}
}

func (n *Notifier) testForm(ctx context.Context, v connections.Values) (connections.Result, error) {
	t, err := n.formTarget(v)
	if err != nil {
		return connections.Result{}, cluster.Errorf(cluster.Invalid, "%v.", err)
	}
	if err := t.send(ctx, n.testMessage()); err != nil {
		return failure("The test message wasn't delivered", err)
	}
	return connections.Result{Message: "A test message was sent. Check that it arrived."}, nil
}

func (n *Notifier) probeForm(ctx context.Context, v connections.Values) (connections.Result, error) {
	t, err := n.formTarget(v)
	if err == nil {
		err = t.probe(ctx)
	}
	if err != nil {
		return failure("Notifications can't be delivered", err)
	}
	return connections.Result{}, nil
}

func failure(what string, err error) (connections.Result, error) {
	cause, rejected := explain(err)
	return connections.Result{Detail: cluster.Plain(err.Error(), 300), Rejected: rejected}, cluster.Errorf(cluster.Unavailable, "%s: %s.", what, cause)
}

// explain names the likely cause of a failed delivery, and reports whether the server refused it permanently.
func explain(err error) (cause string, rejected bool) {
	code, isHTTP := errors.AsType[statusError](err)
	reply, isSMTP := errors.AsType[*textproto.Error](err)
	refusal, isRefusal := errors.AsType[messageRefused](err)
	setting, isSetting := errors.AsType[settingError](err)
	dns, isDNS := errors.AsType[*net.DNSError](err)
	_, badCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case isDNS && dns.IsNotFound:
		return "the server's name wasn't found, so check its spelling", false
	case badCertificate:
		return "the server's certificate isn't valid for that name", false
	case isSetting:
		return string(setting), false
	case code == 401 || code == 403:
		return "the address is protected or has been revoked", true
	case code == 404 || code == 410:
		return "the address doesn't exist, so check that you copied the whole address", true
	case code/100 == 3:
		return "the address redirects to another, so enter the final address", true
	case code == 400:
		return "the service expects another format. For Discord, add /slack to the address", true
	case isSMTP && reply.Code/10 == 53:
		return "the mail server rejected the username or password", true
	case isRefusal:
		return "the mail server refused the message, so check the From and To addresses", !refusal.temporary
	case isHTTP || isSMTP:
		return "the service reported an error", code/100 == 4 && code != 408 && code != 429
	}
	return "the service can't be reached, so check its address or try again later", false
}

// formTarget turns the form's values into a target. Its errors repeat no secret.
func (n *Notifier) formTarget(v connections.Values) (*target, error) {
	var u *url.URL
	var err error
	switch v["method"] {
	case "ntfy":
		u, err = ntfyURL(v["topic"])
	case "email":
		u, err = mailURL(v)
	case "webhook":
		if u, err = url.Parse(v["webhook"]); err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
			err = cluster.Errorf(cluster.Invalid, "The webhook address must start with https://")
		}
	default:
		err = cluster.Errorf(cluster.Invalid, "Choose how to send notifications")
	}
	if err != nil {
		return nil, err
	}
	return newTarget(u.String(), v["signing_secret"], n.cfg.Domain)
}

// ntfyURL accepts a bare topic, or its address with or without a scheme.
func ntfyURL(topic string) (*url.URL, error) {
	if !strings.Contains(topic, "/") {
		topic = "ntfy.sh/" + topic
	}
	if !strings.Contains(topic, "://") {
		topic = "https://" + topic
	}
	u, err := url.Parse(strings.TrimRight(topic, "/"))
	if err == nil {
		u.Scheme = map[string]string{"https": "ntfy", "ntfy": "ntfy", "http": "ntfy+http", "ntfy+http": "ntfy+http"}[u.Scheme]
	}
	if err != nil || u.Scheme == "" || u.Host == "" || u.Path == "" || strings.ContainsAny(u.Path, " .") {
		return nil, cluster.Errorf(cluster.Invalid, "Enter a topic made of letters, digits, hyphens and underscores, or its address, such as ntfy.sh/TOPIC")
	}
	return u, nil
}

func mailURL(v connections.Values) (*url.URL, error) {
	server := v["server"]
	if !strings.Contains(server, "://") {
		server = "smtp://" + server
	}
	u, err := url.Parse(server)
	if err != nil || u.Hostname() == "" || u.User != nil || u.Scheme != "smtp" && u.Scheme != "smtps" {
		return nil, cluster.Errorf(cluster.Invalid, "Enter the mail server as a name and port, such as smtp.example.net:587")
	}
	from, err := mail.ParseAddress(v["from"])
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "The From address isn't a valid email address")
	}
	to, err := mail.ParseAddressList(strings.ReplaceAll(v["to"], ";", ","))
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "The To address isn't a valid email address")
	}
	query := url.Values{"from": {from.Address}}
	for _, one := range to {
		query.Add("to", one.Address)
	}
	out := &url.URL{Scheme: u.Scheme, Host: u.Host, RawQuery: query.Encode()}
	if v["password"] != "" {
		out.User = url.UserPassword(cmp.Or(v["username"], from.Address), v["password"])
	}
	return out, nil
}

// followForm replaces the form's target after a change, and returns it, or nil if there is none.
func (n *Notifier) followForm() *target {
	if n.stored == nil {
		return nil
	}
	var next *target
	if v, ok := n.stored(); ok {
		next, _ = n.formTarget(v) // The values were tested before they were saved.
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if was := n.form; next == nil || was == nil || was.url.String() != next.url.String() || was.secret != next.secret {
		if n.form = next; next != nil {
			// The file's name leaves out the password, which its checksum could help to guess.
			n.load(next, next.url.Redacted())
		}
	}
	return n.form
}

// isSender reports whether this server sends new problems to the form's target. Every server knows
// that target, so the first one that is online and has no --notify does, with or without a leader.
func (n *Notifier) isSender(v status.View) bool {
	if n.stored == nil {
		return false
	}
	heard := n.others()
	standby := slices.ContainsFunc(v.Nodes, func(self status.Node) bool { return self.Name == v.Head.Node && self.Standby })
	return !slices.ContainsFunc(v.Nodes, func(other status.Node) bool {
		isServer := slices.ContainsFunc(other.Roles, func(r cluster.Role) bool { return r != cluster.GPU })
		hasFlag := slices.ContainsFunc(heard, func(h reports.Heard) bool { return h.Member.Name == other.Name && h.NotifyFlag })
		first := standby && !other.Standby || standby == other.Standby && other.Name < v.Head.Node
		return isServer && !hasFlag && other.State == reports.StateAlive && first
	})
}
