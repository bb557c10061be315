package installer

import (
	"cmp"
	"context"
	"crypto/tls"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/tailnet"
)

// chooseSettings adapts the lost server's settings to this machine. It asks only for what it can't reuse.
func (r *restore) chooseSettings(ctx context.Context) error {
	if err := r.readSaved(); err != nil {
		return err
	}
	r.Flags["state-dir"] = r.stateDir
	if r.text("roles") == "" {
		r.Flags["roles"] = "gateway,queue"
	}
	if dir := r.backup.Target.Folder(); dir != "" && r.text("backup-to")+r.text("backup-folder") == "" {
		r.Flags["backup-folder"] = dir
	}
	if err := r.chooseAddress(ctx); err != nil {
		return err
	}
	if err := r.chooseIdentity(ctx); err != nil {
		return err
	}
	r.Environ = r.environ()
	return nil
}

func (r *restore) readSaved() error {
	variables, err := r.backup.Settings()
	if err != nil {
		return err
	}
	var environ []string
	for key, value := range variables {
		environ = append(environ, key+"="+value)
	}
	values, err := config.Load(nil, environ)
	if err != nil {
		return err
	}
	r.saved = map[string]config.Value{}
	for _, v := range values.All() {
		if slices.Contains([]string{"backup-key-id", "backup-key-secret", "backup-ca"}, v.Name) && r.kit.Given(v.Name) {
			v.Text = r.kit.Text(v.Name) // These have just opened the bucket.
		}
		_, replaced := r.Flags[v.Name]
		missing := v.Shape == config.Path && !exists(v.Text)
		switch {
		case v.Origin == config.FromDefault || replaced || r.given.Given(v.Name):
			continue
		case missing && slices.Contains([]string{"htpasswd", "backup-ca", "frontend-wheel", "wheel-dir", "comfyui-dir"}, v.Name):
			r.say("Note: --%s was left out, because %s isn't on this server.", v.Name, v.Text)
			continue
		case missing && v.Name == "templates":
			r.say("Note: backups don't include the templates folder. Copy your templates into %s again.", v.Text)
		}
		r.saved[v.Name] = v
	}
	if !r.backup.CanLead() {
		r.say("Note: only %s has backups here, so the lost server's own flags can't be restored.", r.backup.Node)
		r.drop("roles", "voter", "hostname", "gateway-listen")
	}
	return nil
}

// text returns a setting that was given or saved, or "".
func (r *restore) text(name string) string {
	if r.given.Given(name) {
		return r.given.Text(name)
	}
	return r.saved[name].Text
}

func (r *restore) drop(names ...string) {
	for _, name := range names {
		delete(r.saved, name)
	}
}

func (r *restore) environ() (environ []string) {
	for _, v := range r.saved {
		environ = append(environ, v.Env+"="+v.Text)
	}
	return append(environ, r.Environ...)
}

// chooseAddress decides how HTTPS is served, because only one of the two machines may have a proxy.
func (r *restore) chooseAddress(ctx context.Context) error {
	ownCertificate := r.given.Given("tls-cert") || r.given.Given("acme-accept-terms")
	if isLoopback(r.saved["gateway-listen"].Text) && r.saved["tls-cert"].Text == "" {
		secure, _ := r.portOwner(ctx, "443")
		plain, _ := r.portOwner(ctx, "80")
		if r.BehindProxy = r.BehindProxy || secure+plain != "" && !ownCertificate; !r.BehindProxy {
			r.drop("gateway-listen")
		}
	}
	if isBehindProxy(&r.installed) && !ownCertificate && !r.given.Given("gateway-listen") {
		r.BehindProxy, r.Flags["gateway-listen"] = true, r.installed.GatewayListen
	}
	values, err := config.Load(r.Flags, r.environ())
	if err == nil {
		err = r.checkWebPorts(ctx, values)
	}
	if err != nil {
		return err
	}
	if r.Flags["domain"] = r.text("domain"); r.Flags["domain"] == "" {
		if err := r.askDomain(ctx, values); err != nil {
			return err
		}
	} else if problem := r.dnsProblem(ctx, r.Flags["domain"]); problem != "" {
		r.say("Warning: %s", problem)
	}

	pair, err := tls.X509KeyPair(r.backup.KeyPair())
	usable := err == nil && time.Until(pair.Leaf.NotAfter) > 24*time.Hour && pair.Leaf.VerifyHostname(r.Flags["domain"]) == nil
	switch {
	case r.BehindProxy:
		if listen := r.saved["gateway-listen"].Text; isLoopback(listen) {
			r.Flags["gateway-listen"] = cmp.Or(r.Flags["gateway-listen"], listen)
		}
		r.drop("tls-cert", "tls-key", "acme-accept-terms", "redirect-listen")
	case ownCertificate:
		r.drop("tls-cert", "tls-key", "acme-accept-terms")
	case r.installed.AutoCertificate():
		r.Flags["acme-accept-terms"] = "true"
		r.drop("tls-cert", "tls-key")
	case usable && r.Kit != "" || err == nil && !servesWeb(values):
		r.say("Note: nothing renews the restored certificate, which expires on %s. For one that renews automatically, run this again with: --acme-accept-terms --tls-cert= --tls-key=", pair.Leaf.NotAfter.UTC().Format(time.DateOnly))
	default:
		r.drop("tls-cert", "tls-key")
	}
	if values, err = config.Load(r.Flags, r.environ()); err != nil {
		return err
	}
	return r.chooseCertificate(ctx, values)
}

// chooseIdentity gives the replacement its own tailnet identity, if it has a way to get one.
func (r *restore) chooseIdentity(ctx context.Context) error {
	secret, api := r.text("ts-client-secret"), r.text("control-url")
	if !r.given.Given("ts-client-secret") && r.installed.ClientSecret != "" {
		secret = string(r.installed.ClientSecret)
		r.answers[clientSecretKey] = secret
	}
	switch {
	case r.hasJoinedTailnet() || r.given.Given("ts-authkey"):
	case secret == "" && !r.backup.CanLead():
		r.say("The backup's tailnet identity belongs to %s, so this server needs its own.", r.backup.Node)
		if err := r.askClientSecret(ctx, "", api); err != nil {
			return err
		}
	case secret == "":
		r.say("Note: there is no Tailscale client secret, so this server reuses the lost one's identity. If you recover that machine, move the tailnet folder out of its state folder before starting it.")
		return nil
	case cluster.CodeOf(tailnet.CheckClientSecret(ctx, secret, api)) == cluster.Unauthorized:
		r.say("Tailscale doesn't accept the client secret.")
		if err := r.askClientSecret(ctx, "", api); err != nil {
			return err
		}
	}
	r.drop("ts-authkey")
	r.backup.DropTailnetIdentity()
	return nil
}
