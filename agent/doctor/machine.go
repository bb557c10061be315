package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/shirou/gopsutil/v4/disk"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/tailnet"
	"github.com/ahelme/comfyume/roles/gpu/install"
	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
)

// disks are those of the state and of the models.
func (p *patient) disks(ctx context.Context) (out []sign) {
	seen := map[uint64]bool{}
	for i, dir := range append([]string{p.StateDir}, p.ModelDirs...) {
		u, err := disk.UsageWithContext(ctx, dir)
		// A folder that doesn't exist yet will be on its parent's disk, unless a volume is still to be mounted there.
		for at := dir; errors.Is(err, fs.ErrNotExist) && at != "/" && (p.Share == "" || at != p.Share); u, err = disk.UsageWithContext(ctx, at) {
			at = filepath.Dir(at)
		}
		if err == nil && p.Share != "" && strings.HasPrefix(dir+"/", p.Share+"/") {
			_, err = install.Mounted(p.Share)
		}
		if err != nil {
			out = append(out, unchecked("could not check the disk holding %s: %v", dir, err)...)
			continue
		}
		if seen[u.Total] {
			continue
		}
		seen[u.Total] = true
		f := fault("")
		if i == 0 && u.UsedPercent >= blob.NewUntil || u.UsedPercent >= 99 {
			f = "full"
		} else if i == 0 && u.UsedPercent >= 70 || u.UsedPercent >= 90 {
			f = "filling"
		}
		if f != "" && i == 0 && p.Keeps() {
			f = "storage-" + f
		}
		out = append(out, ill(f, "the disk holding %s is %.0f%% full (%s free)", dir, u.UsedPercent, humanize.Bytes(u.Free))...)
	}
	if p.agent != Running {
		out = append(out, p.stateWrites()...)
	}
	if p.agent != Running && errors.Is(p.checkRead(p.StateDir), fs.ErrPermission) {
		out = append(out, ill("state-access", "%s can't open the state folder %s", p.userName(), p.StateDir)...)
	}
	return out
}

// stateWrites finds a failing disk, on which an agent can't even record why it didn't start.
func (p *patient) stateWrites() []sign {
	probe, err := os.CreateTemp(p.StateDir, ".probe-*")
	if err == nil {
		err = errors.Join(probe.Sync(), probe.Close(), os.Remove(probe.Name()))
	}
	if errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EIO) {
		return ill("failing", "the state folder can't be written to: %v", err)
	}
	return nil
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
	noClock := sign{Check: "clock", Fault: faultUnchecked, What: "could not check the clock, because the tailnet's coordination server did not report the time"}
	if err != nil {
		return append(ill("control", "cannot reach %s: %v", server, err), noClock)
	}
	if resp.StatusCode != http.StatusOK {
		return append(ill("control", "%s is not working: it returned %s", server, resp.Status), noClock)
	}
	out := well("%s responded in %d ms", server, time.Since(began).Milliseconds())
	if there, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		off := time.Since(there).Abs().Truncate(time.Second)
		if out = append(out, sign{Check: "clock", ahead: time.Since(there), What: fmt.Sprintf("the clock differs from the tailnet's coordination server by %s", off)}); off > tolerable {
			out[1].Fault = "clock"
		}
		return out
	}
	return append(out, noClock)
}

// clientSecret tries the OAuth client secret. An enrolled server starts without using it, but
// needs it for every invitation and rental.
func (p *patient) clientSecret(ctx context.Context) []sign {
	if p.ClientSecret == "" || p.Dev || p.Network == config.NetLoopback || p.Joined != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // A silent API must not be reported as a hang.
	defer cancel()
	err := tailnet.CheckClientSecret(ctx, string(p.ClientSecret), p.TailnetAPI)
	switch {
	case err == nil:
		return well("Tailscale accepted the OAuth client secret")
	case cluster.CodeOf(err) == cluster.Unavailable:
		return unchecked("could not check the OAuth client secret: the tailnet API is unreachable or unavailable")
	case cluster.CodeOf(err) == cluster.Invalid:
		return ill("oauth", "the OAuth client secret is not valid, so this machine can't create keys for invitations or rentals")
	}
	return ill("oauth", "the tailnet API rejected the OAuth client secret, so this machine can't create keys for invitations or rentals")
}

// leftovers are downloads that nobody has gone on with for a day.
func (p *patient) leftovers(ctx context.Context) []sign {
	var names []string
	var size int64
	var unread error
	searched := false
	for _, dir := range p.ModelDirs {
		_ = filepath.WalkDir(dir+"/", func(name string, d fs.DirEntry, err error) error { // The slash follows a link.
			searched = searched || err == nil
			if err != nil && !errors.Is(err, fs.ErrNotExist) && filepath.Base(name) != "lost+found" {
				unread = err
			}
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
	case unread != nil || ctx.Err() != nil:
		return unchecked("could not search every folder for abandoned downloads: %v", cmp.Or(unread, ctx.Err()))
	case searched:
		return well("no abandoned downloads")
	}
	return nil
}
