// Package doctor says in one list whether a machine and its workshop are fit for a class: what was looked at,
// how it is, and the cure. It promises to change nothing, to come back although a disk or a driver hangs, and
// that no advice comes from a rented machine. It works without an agent too, for the machine alone.
//
// A check does what it reports, as the user who has to do it. If it can't, its finding is marked as
// unchecked and is never OK.
package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

// fault is what a machine can find. As a code it travels; level and cure are added where it is shown.
type fault string

// sign is one line of a machine.
type sign struct {
	Check string
	Fault fault // "" = none
	What  string

	ahead time.Duration // of the coordination server's clock, for the check "clock"
}

func well(format string, args ...any) []sign { return ill("", format, args...) }

func ill(f fault, format string, args ...any) []sign {
	return []sign{{Fault: f, What: fmt.Sprintf(format, args...)}}
}

// faultUnchecked marks a check that could not be carried out.
const faultUnchecked fault = "unchecked"

// faultSlowDriver marks a driver check that timed out. It counts as unchecked.
const faultSlowDriver fault = "slow-driver"

// faultFastKernelsOff marks a driver or PyTorch with which ComfyUI works, but slowly.
const faultFastKernelsOff fault = "fast-kernels-off"

func unchecked(format string, args ...any) []sign { return ill(faultUnchecked, format, args...) }

// faultKinds maps the codes that machines of every release send.
func faultKinds() map[fault]*condition.Kind {
	return map[fault]*condition.Kind{
		"hangs":               condition.CheckHangs,
		"filling":             condition.DiskFilling,
		"full":                condition.DiskFull,
		"failing":             condition.DiskFailing,
		"storage-filling":     condition.StorageFilling,
		"storage-full":        condition.StorageFull,
		"clock":               condition.ClockWrong,
		"control":             condition.TailscaleUnreachable,
		"oauth":               condition.TailscaleSecretRejected,
		"port":                condition.PortInUse,
		"dns":                 condition.DomainUnresolved,
		"address-certificate": condition.AddressCertificate,
		"address-misrouted":   condition.AddressMisrouted,
		"proxy-broken":        condition.ProxyBroken,
		"proxy-limited":       condition.ProxyLimited,
		"invalid":             condition.CertificateInvalid,
		"renew":               condition.CertificateExpiring,
		"not-issued":          condition.CertificateNotIssued,
		"not-renewed":         condition.CertificateNotRenewed,
		"plain":               condition.NoHTTPS,
		"leftovers":           condition.PartialDownloads,
		"driver":              condition.DriverUnusable,
		"vram":                condition.GPUInUse,
		"unmounted":           condition.VolumeUnmounted,
		"no-folder":           condition.ModelsFolderMissing,
		"elsewhere":           condition.ModelsElsewhere,
		"damaged":             condition.ModelFileInvalid,
		"pointer":             condition.ModelPlaceholder,
		"comfyui":             condition.ComfyUIUnreachable,
		"no-main":             condition.ComfyUINotFound,
		"closed":              condition.NotServing,
		"not-serving":         condition.NotServing,
		"no-redirect":         condition.NoRedirect,
		"key-access":          condition.CertificateUnreadable,
		"untrusted":           condition.CertificateUntrusted,
		"state-access":        condition.StateUnreadable,
		"model-access":        condition.ModelFileUnreadable,
		faultNoFFmpeg:         condition.FFmpegMissing,
		faultUnisolatedFFmpeg: condition.FFmpegUnisolated,
		faultNoPhotoDecoders:  condition.PhotoDecodersMissing,
		faultUnchecked:        condition.CheckSkipped,
		faultUnreached:        condition.AddressUnconfirmed,
		faultSlowDriver:       condition.DriverSlow,
		faultFastKernelsOff:   condition.FastKernelsOff,
		faultUnprotected:      condition.WakeUnprotected,
	}
}

// chart is what a machine says.
type chart struct {
	Signs   []sign
	Now     int64    // its clock at the end
	Share   string   // the mark of its volume
	Comfies []string // the ComfyUIs that it drives, as HOST:PORT
}

// patient is this machine.
type patient struct {
	*config.Config
	agent    AgentState
	user     string       // the agent's OS user; "" if it is this process's
	gateway  Gateway      // only known inside the agent
	share    atomic.Value // string
	gpuTools *gpuTools    // nil = the installed ones
}

type check struct {
	name string
	look func(*patient, context.Context) []sign
}

func checks() []check {
	return []check{
		{"disk", (*patient).disks},
		{"tailnet", (*patient).control},
		{"tailnet", (*patient).clientSecret},
		{"clock", nil}, // control compares it
		{"ports", (*patient).ports},
		{"certificate", (*patient).certificate},
		{publicaddress.Check, (*patient).publicAddress},
		{"DNS", (*patient).dns},
		{"driver", (*patient).driver},
		{"VRAM", nil}, // driver reads it
		{"share", (*patient).mounted},
		{"models", (*patient).models},
		{"ComfyUI", (*patient).comfyUI},
		{"leftovers", (*patient).leftovers},
		{"ffmpeg", (*patient).ffmpeg},
		{"photos", (*patient).photoDecoders},
		{checkWake, (*patient).wake},
	}
}

// within is how long all checks may take. One that hangs in the kernel is left behind.
const within = 8 * time.Second

func examine(ctx context.Context, p *patient) chart {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	all := slices.DeleteFunc(checks(), func(c check) bool { return c.look == nil })
	found := make([]chan []sign, len(all)) // one send each
	for i, c := range all {
		found[i] = make(chan []sign, 1)
		go func() { found[i] <- c.look(p, ctx) }()
	}
	out := chart{Comfies: p.comfies()}
	for i, c := range all {
		signs := ill("hangs", "the check timed out after %s", within)
		select {
		case signs = <-found[i]:
		case <-ctx.Done():
			if len(found[i]) > 0 {
				signs = <-found[i]
			}
		}
		for _, s := range signs {
			s.Check = cmp.Or(s.Check, c.name)
			out.Signs = append(out.Signs, s)
		}
	}
	out.Share, _ = p.share.Load().(string)
	out.Now = time.Now().UnixMilli()
	return out
}

// findings are a machine's signs, as far as this build knows them. Those of a rented one are in quotes.
func (c chart) findings(node string, believed bool) (out []status.Finding) {
	for _, s := range c.Signs[:min(len(c.Signs), 60)] {
		if !slices.ContainsFunc(checks(), func(c check) bool { return c.name == s.Check }) {
			continue
		}
		if s.What = cluster.Plain(s.What, 400); !believed {
			s.What = strconv.Quote(s.What)
		}
		f := status.Finding{Check: s.Check, Node: node, Level: status.OK, What: s.What}
		if s.Fault != "" {
			f = cmp.Or(faultKinds()[s.Fault], condition.UnknownFault).Finding(s.Check, condition.Args{Node: node, Detail: s.What})
		}
		out = append(out, f)
	}
	return out
}
