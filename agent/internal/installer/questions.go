package installer

import (
	"cmp"
	"context"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/sitename"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// question is asked until its answer is accepted.
type question struct {
	given   string // the answer from a flag or the environment, which is tried first
	prompt  string
	secret  bool
	missing string // the error if there is no answer and no terminal; "" makes the answer optional
	accept  func(answer string) error
}

// ErrCancelled is returned by a prompt that the user has interrupted.
var ErrCancelled = errors.New("cancelled")

func (g *Guide) resolve(q question) (err error) {
	read := g.Ask
	if q.secret {
		read = g.AskSecret
	}
	if read == nil && q.given == "" && q.missing != "" {
		return refuse("%s", q.missing)
	}
	for answer := q.given; ; answer = "" {
		if answer == "" && read != nil {
			if answer, err = read(q.prompt + ": "); err != nil {
				return err
			}
		}
		if err = q.accept(answer); err == nil || read == nil || errors.Is(err, ErrCancelled) {
			return err
		}
		g.say("  %v", err)
	}
}

// confirm has no default answer, and is false without a terminal.
func (g *Guide) confirm(prompt string) (bool, error) {
	for g.Ask != nil {
		answer, err := g.Ask(prompt + " [y/n]: ")
		if err != nil {
			return false, err
		}
		switch strings.ToLower(answer) {
		case "y", "yes":
			return true, nil
		case "n", "no":
			return false, nil
		}
	}
	return false, nil
}

func (g *Guide) askDomain(ctx context.Context, given *config.Values) error {
	return g.resolve(question{
		given: given.Text("domain"), prompt: "Domain name, e.g. comfy.example.net", missing: "Add --domain with the workshop's domain name.",
		accept: func(answer string) error {
			domain := strings.TrimRight(strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(answer), "https://"), "http://"), "/.")
			if !sitename.Valid(domain) || !strings.Contains(domain, ".") || net.ParseIP(domain) != nil {
				return refuse("Enter a domain name that you own, such as comfy.example.net.")
			}
			g.Flags["domain"] = domain
			problem := g.dnsProblem(ctx, domain)
			if problem == "" {
				return nil
			}
			g.say("Warning: %s", problem)
			if g.Ask == nil { // Behind NAT, a correct record looks wrong from here.
				return nil
			}
			if yes, err := g.confirm("Continue anyway?"); yes || err != nil {
				return err
			}
			return refuse("DNS changes can take a few minutes. Enter the domain again to recheck it.")
		},
	})
}

func (g *Guide) chooseCertificate(_ context.Context, given *config.Values) error {
	if given.Given("tls-cert") || given.Given("acme-accept-terms") || !servesWeb(given) || g.BehindProxy {
		return nil
	}
	check := func(cert, key string) error {
		return checkCertificate(&config.Config{Domain: g.Flags["domain"], TLSCert: cert, TLSKey: key}, true)
	}
	for _, pair := range g.knownCertificates() {
		if check(pair[0], pair[1]) != nil {
			continue
		}
		g.say("\nThis server has a certificate for the domain: %s\nIf you use it, you remain responsible for renewing it.", pair[0])
		if yes, err := g.confirm("Use this certificate?"); yes || err != nil {
			g.Flags["tls-cert"], g.Flags["tls-key"] = pair[0], pair[1]
			return err
		}
		break
	}
	authority := "Let's Encrypt (https://letsencrypt.org/repository/)"
	if given.Given("acme-directory") {
		authority = given.Text("acme-directory")
	}
	g.say("\nComfyuME can get and renew an HTTPS certificate from %s.", authority)
	if yes, err := g.confirm("Accept their terms?"); yes || err != nil {
		g.Flags["acme-accept-terms"] = "true"
		return err
	}
	return g.resolve(question{
		prompt: "Your own certificate file", missing: "Add --acme-accept-terms to accept their terms, or --tls-cert and --tls-key to use your own certificate.",
		accept: func(cert string) error {
			key, err := g.Ask("Private key file: ")
			g.Flags["tls-cert"], g.Flags["tls-key"] = cert, key
			return cmp.Or(err, check(cert, key))
		},
	})
}

// knownCertificates returns the certificate and key files of the v1 installation and of certbot.
func (g *Guide) knownCertificates() (pairs [][2]string) {
	if g.V1 != "" {
		if env, err := config.ReadEnv(filepath.Join(g.V1, ".env")); err == nil {
			pairs = append(pairs, [2]string{env["SSL_CERT_PATH"], env["SSL_KEY_PATH"]})
		}
	}
	folders, _ := filepath.Glob(g.System.Path(certbotDir + "/live/*")) // The pattern is valid.
	for _, folder := range folders {
		pairs = append(pairs, [2]string{folder + "/fullchain.pem", folder + "/privkey.pem"})
	}
	return pairs
}

func (g *Guide) askPassword(_ context.Context, given *config.Values) error {
	supplied := given.Text("admin-password")
	return g.resolve(question{
		given: supplied, secret: true, prompt: "\nChoose a password for the dashboard",
		missing: "Set " + passwordKey + config.FileSuffix + " to a file that contains the instructor's password.",
		accept: func(password string) error {
			if utf8.RuneCountInString(password) < admin.MinInstructorPassword {
				return refuse("The password needs at least %d characters.", admin.MinInstructorPassword)
			}
			if read, err := config.Load(nil, []string{passwordKey + "=" + password}); err != nil || read.Text("admin-password") != password {
				return refuse("Leave out the quotes around the password.") // The service would remove them.
			}
			if _, err := signin.HashPassword(password); err != nil || password == supplied {
				return err
			}
			again, err := g.AskSecret("Confirm password: ")
			if err == nil && again != password {
				return refuse("The passwords don't match.")
			}
			g.answers[passwordKey] = password
			return err
		},
	})
}
