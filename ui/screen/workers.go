package screen

import (
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
)

// Workers writes one line per ComfyUI process.
func Workers(w io.Writer, all []status.Worker) {
	fmt.Fprintln(w, "GPU\tSTATE\tCOMFYUI\tDEVICE\tVRAM\tLOAD\tTEMP\tMODELS\tSWAPS/H\tJOB")
	for _, k := range all {
		job, vram := "-", "-"
		if k.Job != nil {
			job = k.Job.String()
			if k.Percent >= 0 {
				job += fmt.Sprintf(" %d%%", k.Percent)
			}
		}
		if k.VRAM > 0 {
			vram = humanize.Bytes(uint64(k.VRAM))
		}
		load, heat := "-", "-"
		if k.Load >= 0 && k.Heat >= 0 && k.Load+k.Heat > 0 {
			load, heat = fmt.Sprintf("%d%%", k.Load), fmt.Sprintf("%d C", k.Heat)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", k.ID, k.State, Dash(k.ComfyUI), Dash(k.Device), vram, load, heat, resident(k.Models), swaps(k), job)
	}
}

// PaidServices writes the workers that are reserved for paid services, and the GPU time that such jobs have used.
func PaidServices(w io.Writer, v status.View) {
	for _, k := range v.PaidWorkers {
		fmt.Fprintf(w, "%s (paid services only): %s\n", k.ID, strings.TrimSuffix(k.State+", "+k.Detail, ", "))
	}
	if use := v.PaidOnGPUs; use.Jobs > 0 {
		fmt.Fprintf(w, "%s that only called a paid service used %s of GPU time in the last 24 hours\n", english.Plural(use.Jobs, "job", ""), Age(use.Used.GPU))
	}
}

// resident names the first of the models in a GPU's memory.
func resident(models []string) string {
	switch len(models) {
	case 0:
		return "-"
	case 1:
		return path.Base(models[0])
	}
	return fmt.Sprintf("%s and %d more", path.Base(models[0]), len(models)-1)
}

// swaps says how often models were loaded, and how long that took.
func swaps(k status.Worker) string {
	if k.Loading == 0 {
		return strconv.Itoa(k.Swaps)
	}
	return fmt.Sprintf("%d (%d s total)", k.Swaps, k.Loading)
}

// Packs writes one line per form of a pack of custom nodes.
func Packs(w io.Writer, v status.View) {
	if len(v.Packs) == 0 {
		fmt.Fprintln(w, "no installed node packs have browser scripts")
		return
	}
	fmt.Fprintln(w, "NODE PACK\tSCRIPTS ALLOWED\tVERSION\tFILES\tSIZE\tGPUS")
	for _, p := range v.Packs {
		for _, f := range p.Forms {
			gets := "no"
			switch {
			case p.Since == 0:
				gets = "needs approval"
			case f.Given:
				gets = "yes"
			case p.Given:
				gets = "no (another version is allowed)"
			}
			var at []string
			for _, id := range f.Workers {
				at = append(at, string(id))
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%s\n", p.Name, gets, f.Form.Short(), f.Files, humanize.Bytes(uint64(max(0, f.Bytes))), strings.Join(at, ", "))
		}
	}
}
