package installer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/config"
)

// servesWeb is false for a gateway on another port, such as one behind a proxy.
func servesWeb(given *config.Values) bool {
	return strings.HasSuffix(given.Text("gateway-listen"), ":443")
}

var socketOwner = regexp.MustCompile(`\("([^"]+)",pid=(\d+)`)

// portOwner returns the other program that is listening on a port, or "".
func (in *Installer) portOwner(ctx context.Context, port string) (program, pid string) {
	sockets, _ := in.System.Command(ctx, "ss", "-Hltnp", "sport = :"+port) // Without ss, checkPorts still finds a conflict.
	if owner := socketOwner.FindStringSubmatch(sockets); owner != nil && owner[1] != "comfyume-agent" {
		return owner[1], owner[2]
	}
	return "", ""
}

// checkWebPorts offers to run behind a program that holds the web ports, and warns if ufw blocks them. A
// provider's firewall can't be seen from here; the certificate order reports that.
func (g *Guide) checkWebPorts(ctx context.Context, given *config.Values) (err error) {
	if !servesWeb(given) {
		return nil
	}
	ports := []string{"80", "443"}
	if given.Given("redirect-listen") {
		ports = ports[1:]
	}
	firewall, _ := g.System.Command(ctx, "env", "LC_ALL=C", "ufw", "status", "verbose") // It may not be installed.
	var held []string
	var note string
	for _, port := range ports {
		allowed := regexp.MustCompile(`(?m)allow \(incoming\)|(^|[ ,])` + port + `[ ,/].*(ALLOW|LIMIT) IN`)
		if strings.Contains(firewall, "Status: active") && !allowed.MatchString(firewall) {
			g.say("Warning: this server's firewall has no rule that opens port %s. To add one, run: sudo ufw allow %[1]s/tcp", port)
		}
		switch program, pid := g.portOwner(ctx, port); program {
		case "":
		case "docker-proxy":
			held = append(held, fmt.Sprintf("Port %s is in use by a Docker container (see: docker ps --filter publish=%[1]s).", port))
			note = "\n" + dockerNote
		default:
			held = append(held, fmt.Sprintf("Port %s is in use by %s (see: systemctl status %s).", port, program, pid))
		}
	}
	if held == nil || g.BehindProxy {
		return nil
	}
	problem := strings.Join(held, "\n") + note
	if g.Ask != nil {
		g.say("%s\nComfyuME can use that program as its reverse proxy. Your other sites keep running, and the steps to connect it are shown at the end.", problem)
	}
	if g.BehindProxy, err = g.confirm("Run behind it?"); g.BehindProxy || err != nil {
		return err
	}
	return refuse("%s\nNothing was stopped. Add --behind-proxy to run behind it, or stop and disable it if you no longer need it.", problem)
}

// dnsProblem names the records that don't lead to this machine, or returns "".
func (g *Guide) dnsProblem(ctx context.Context, domain string) string {
	var own []string
	addresses, _ := g.Addresses() // Without them, every record is questioned.
	for _, address := range addresses {
		if network, ok := address.(*net.IPNet); ok && network.IP.IsGlobalUnicast() {
			own = append(own, network.IP.String())
		}
	}
	public := slices.DeleteFunc(slices.Clone(own), func(ip string) bool { return net.ParseIP(ip).IsPrivate() })
	here := cmp.Or(strings.Join(public, " or "), "its public address, which your provider shows")
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	found, err := g.LookupHost(ctx, domain)
	if failed, ok := errors.AsType[*net.DNSError](err); ok && failed.IsNotFound {
		return fmt.Sprintf("%s has no DNS record. Add an A record that points to this server (%s).", domain, here)
	}
	if err != nil {
		return fmt.Sprintf("could not check the DNS record: %v", err)
	}
	var wrong []string
	for _, address := range found {
		switch ip := net.ParseIP(address); {
		case slices.Contains(own, address), ip.IsLoopback(): // /etc/hosts often lists the server's own name.
		case ip.To4() == nil:
			wrong = append(wrong, "an AAAA record for "+address)
		default:
			wrong = append(wrong, "an A record for "+address)
		}
	}
	if wrong == nil {
		return ""
	}
	return fmt.Sprintf("%s has %s. Every record must point to this server (%s).", domain, strings.Join(wrong, " and "), here)
}
