package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/shirou/gopsutil/v4/disk"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/roles/gateway/certificate"
	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
)

// disks are those of the state and of the models.
func (p *patient) disks(ctx context.Context) (out []sign) {
	seen := map[uint64]bool{}
	for i, dir := range append([]string{p.StateDir}, p.ModelDirs...) {
		u, err := disk.UsageWithContext(ctx, dir)
		for at := dir; err != nil && at != "/"; u, err = disk.UsageWithContext(ctx, at) {
			at = filepath.Dir(at)
		}
		if err != nil || seen[u.Total] {
			continue
		}
		seen[u.Total] = true
		f := fault("")
		if i == 0 && u.UsedPercent >= blob.NewUntil || u.UsedPercent >= 99 {
			f = "full"
		} else if i == 0 && u.UsedPercent >= 70 || u.UsedPercent >= 90 {
			f = "filling"
		}
		out = append(out, ill(f, "the disk holding %s is %.0f%% full (%s free)", dir, u.UsedPercent, humanize.Bytes(u.Free))...)
	}
	return out
}

func get(ctx context.Context, address string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, errors.New("invalid address")
	}
	req.Close = true
	resp, err := (&http.Client{Timeout: 5 * time.Second}).Do(req)
	if err != nil {
		return nil, errors.Unwrap(err) // without the address
	}
	return resp, resp.Body.Close()
}

// tolerable is how far a clock may be off. Sign-in links and the timetable suffer long before S3 refuses.
const tolerable = 30 * time.Second

// control asks the tailnet's coordination server for its public key, and so for the time.
func (p *patient) control(ctx context.Context) []sign {
	if p.ControlURL == "" && (p.Dev || p.Network == config.NetLoopback || p.Joined != nil) {
		return nil
	}
	server, began := cmp.Or(p.ControlURL, "https://controlplane.tailscale.com"), time.Now()
	resp, err := get(ctx, server+"/key?v=100")
	if err != nil {
		return ill("control", "cannot reach %s: %v", server, err)
	}
	out := well("%s responded in %d ms", server, time.Since(began).Milliseconds())
	if there, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		off := time.Since(there).Abs().Truncate(time.Second)
		if out = append(out, sign{Check: "clock", What: fmt.Sprintf("the clock differs from the tailnet's coordination server by %s", off)}); off > tolerable {
			out[1].Fault = "clock"
		}
	}
	return out
}

// ports are those that must be free for a start.
func (p *patient) ports(context.Context) (out []sign) {
	all := []string{p.ProbeListen}
	if p.Has(cluster.Gateway) {
		all = append(all, p.GatewayListen)
	}
	for _, addr := range slices.DeleteFunc(all, func(a string) bool { return a == "" }) {
		if p.running {
			out = append(out, well("the agent is listening on %s", addr)...)
		} else if c, err := net.DialTimeout("tcp", addr, time.Second); err == nil {
			_ = c.Close()
			out = append(out, ill("port", "another program is listening on %s", addr)...)
		} else {
			out = append(out, well("%s is available", addr)...)
		}
	}
	return out
}

func (p *patient) certificate(context.Context) []sign {
	switch {
	case !p.Has(cluster.Gateway) || p.TLSCert == "" && strings.HasPrefix(p.GatewayListen, "127."):
		return nil
	case p.TLSCert == "":
		return ill("plain", "no TLS certificate is set, so passwords are sent unencrypted unless a proxy provides HTTPS")
	}
	f, err := certificate.Load(certificate.Config{Cert: p.TLSCert, Key: p.TLSKey, Host: func() string { return p.Domain }, Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		err = f.Valid()
	}
	if err != nil {
		return ill("invalid", "%s", life.Sentence(err))
	}
	if err := f.Fresh(14 * 24 * time.Hour); err != nil {
		return ill("renew", "%s", life.Sentence(err))
	}
	return well("valid for %s until %s", f.Host(), f.Day(f.Leaf().NotAfter))
}

func (p *patient) dns(ctx context.Context) []sign {
	if p.Domain == "" || !p.Has(cluster.Gateway) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	found, err := net.DefaultResolver.LookupHost(ctx, p.Domain)
	if err != nil {
		return ill("dns", "%s does not resolve to an IP address", p.Domain)
	}
	own, _ := net.InterfaceAddrs() // else none is its own
	where := "not an address of this machine, which is normal behind a router or proxy"
	if slices.ContainsFunc(own, func(a net.Addr) bool { return slices.Contains(found, path.Dir(a.String())) }) {
		where = "this machine"
	}
	return well("%s resolves to %s (%s)", p.Domain, strings.Join(found, ", "), where)
}

// leftovers are downloads that nobody has gone on with for a day.
func (p *patient) leftovers(ctx context.Context) []sign {
	var names []string
	var size int64
	for _, dir := range p.ModelDirs {
		_ = filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error { // what cannot be read is the models' line
			if err == nil && slices.Contains([]string{".part", ".incomplete", ".downloading", ".aria2", ".crdownload"}, filepath.Ext(name)) {
				if info, err := d.Info(); err == nil && time.Since(info.ModTime()) > 24*time.Hour {
					names, size = append(names, name), size+info.Size()
				}
			}
			return ctx.Err()
		})
	}
	switch {
	case names != nil:
		return ill("leftovers", "%s (%s), including %s", english.Plural(len(names), "unfinished download", ""), humanize.Bytes(uint64(size)), names[0])
	case len(p.ModelDirs) > 0:
		return well("no abandoned downloads")
	}
	return nil
}
