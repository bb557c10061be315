package dispatch

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/library"
)

var byWeight = []status.ModelState{
	status.ModelComing, status.ModelFailed, status.ModelDamaged, status.ModelWaiting, status.ModelRemoving, status.ModelChecking,
	status.ModelConflict, status.ModelUnverified, status.ModelVerified, status.ModelMissing,
}

// View is every model that the table or a machine knows.
func (d *Dispatcher) View(w World) []status.Model {
	d.mu.Lock()
	defer d.mu.Unlock()
	ids, holdings := map[catalogue.ID]bool{}, d.holdings(w)
	for _, row := range w.Models() {
		ids[row.ID] = true
	}
	for _, h := range holdings {
		for _, c := range h.Copies {
			ids[c.ID] = true
		}
	}
	for id := range w.Bucket.Files {
		ids[id] = true
	}
	out, held := []status.Model{}, w.byModel(holdings)
	for id := range ids {
		row := d.withBucket(w, w.Model(id))
		m := d.shown(w, row, holdings)
		w.summarise(&m, row, held[id])
		out = append(out, m)
	}
	slices.SortFunc(out, func(a, b status.Model) int { return cmp.Compare(a.Key, b.Key) })
	return out
}

func (d *Dispatcher) shown(w World, row catalogue.Model, holdings []catalogue.Holding) status.Model {
	m := status.Model{Model: row, Key: row.String(), Warning: strings.TrimSpace(row.LicenceNotice() + " " + w.Warning(row)), State: status.ModelMissing, Words: "not on any machine", Copies: []status.ModelCopy{}}
	m.Licence = row.KnownLicence()
	for _, h := range holdings {
		if c, advice := d.copyAt(w, row, h); c.State != "" {
			m.Copies, m.Cure, m.Size = append(m.Copies, c), cmp.Or(m.Cure, advice), cmp.Or(m.Size, c.Size)
		}
		c, _ := h.Copy(row.ID)
		m.OnVolume = m.OnVolume || c.Protected && h.Volume.Capacity > 0
		m.NeedsConsent = m.NeedsConsent || row.AwaitsConsent(c) && !w.Offline[h.Node]
	}
	m.Size, m.InBucket, m.BucketNote = cmp.Or(m.Size, row.Bucket.Size), row.UsesBucket(), w.bucketNote(row)
	slices.SortStableFunc(m.Copies, func(a, b status.ModelCopy) int {
		return cmp.Or(slices.Index(byWeight, a.State)-slices.Index(byWeight, b.State), cmp.Compare(a.Name, b.Name))
	})
	m.Backup, m.NeedsLink, m.NeedsToken = backup(row), row.NeedsLink(holdings), w.NeedsToken(row, holdings)
	m.NoAccess = w.NeedsToken(row, nil)
	m.Templates, m.Optional = row.RequiredBy(), row.OptionalFor()
	var alike []string
	for _, c := range m.Copies {
		if c.Words == m.Copies[0].Words {
			alike = append(alike, c.Name)
			m.State, m.Words = c.State, strings.Join(alike, ", ")+": "+c.Words
		}
	}
	if m.State == status.ModelMissing && m.NeedsLink {
		m.Words, m.Cure = "not on any machine (no download link)", cure.GiveLink.Say(m.Key)
	} else if m.State == status.ModelMissing && row.Wanted != 0 && !m.OnVolume {
		m.Words = "will be downloaded when a GPU machine that stores models connects"
		for _, o := range d.here() {
			if w.Drained[o.Node] {
				m.Words, m.Cure = w.Names[o.Node]+" is not accepting new jobs, so its downloads are paused", cure.Undrain.Say(w.Names[o.Node])
			}
		}
	} else if m.State == status.ModelMissing && row.AskedBy != "" {
		m.Words = fmt.Sprintf("requested by %s", row.AskedBy)
	}
	if m.State == status.ModelMissing && m.NeedsToken && m.Cure == "" {
		m.Words, m.Cure = m.Words+"; "+catalogue.Gated.Error(), w.cureOf(row, catalogue.Gated)
	}
	if words, advice := w.conflict(row, holdings); words != "" {
		markConflict(&m, words, advice)
		m.Links, m.LinkInUse = linkChoices(row, holdings)
	}
	return m
}

func backup(row catalogue.Model) string {
	switch {
	case row.Kept:
		return "the full file, along with the workshop's other files"
	case row.Keep:
		return "pending (a GPU machine must have the model, and the server needs twice the model's size in free space)"
	case row.Link != "":
		return "link and checksum only"
	}
	return "none"
}

// copyAt has no State if the machine neither has the model nor is to get it.
func (d *Dispatcher) copyAt(w World, row catalogue.Model, h catalogue.Holding) (out status.ModelCopy, advice string) {
	c, there := h.Copy(row.ID)
	m, wrong := d.machines[h.Node], row.Judge(c)
	out = status.ModelCopy{Node: h.Node, Name: w.Names[h.Node], SHA256: c.SHA256, Size: c.Size}
	switch {
	case there && h.Node == catalogue.SharedVolume:
		return recordedCopy(row, c)
	case m != nil && row.Wanted != 0 && !w.Drained[h.Node] && (!there || wrong.NeedsDownload()) && !row.AwaitsConsent(c):
		return d.coming(w, row, m, out)
	case !there:
	case m == nil && slices.Contains(row.Remove, h.Node):
		out.State, out.Words = status.ModelRemoving, "will be deleted when this machine is back online, unless the file has changed"
	case m == nil:
		out.State, out.Words = status.ModelMissing, "machine is offline"
	case m.removal(w, row, c) == awaitChecksum:
		out.State, out.Words = status.ModelRemoving, "will be deleted if its checksum shows that it is still the same file"
	case m.removal(w, row, c) == removeNow:
		out.State, out.Words = status.ModelRemoving, "being removed; if this takes too long, check that the agent can write to the models folder"
	case row.AwaitsConsent(c) && wrong != catalogue.Unreadable:
		out.State, out.Words, advice = status.ModelDamaged, wrong.Error(), cure.ReplaceOriginal.Say(row.String())
	case isWithheld(row, c):
		out.State, out.Words = status.ModelChecking, "verifying checksum before its first use"
	case wrong != "" && (!unread(row, c) || wrong == catalogue.Unreadable || wrong == catalogue.NoPermission):
		out.State, out.Words, advice = status.ModelDamaged, wrong.Error(), w.cureOf(row, wrong)
	case unread(row, c):
		out.State, out.Words = status.ModelChecking, "available, verifying checksum"
	case m.unconfirmed[row.ID]:
		out.State, out.Words = status.ModelChecking, "checking that the file is on disk"
	case row.SHA256 == "":
		out.State, out.Words = status.ModelUnverified, "file looks valid (no checksum available)"
	case row.SHA256 != c.SHA256:
		out.State, out.Words = status.ModelUnverified, "available, but differs from the file at its download link"
	case row.Witness == catalogue.ByMachine:
		out.State, out.Words = status.ModelUnverified, "matches the file on the first machine that had it (the source provides no checksum)"
	default:
		out.State, out.Words = status.ModelVerified, "verified"
	}
	return out, advice
}

func (d *Dispatcher) coming(w World, row catalogue.Model, m *machine, out status.ModelCopy) (_ status.ModelCopy, advice string) {
	p, sums := m.fetches[row.ID], map[string]bool{}
	for _, o := range d.here() {
		if c, has := o.Copy(row.ID); has && row.Judge(c) == "" {
			sums[string(c.SHA256)] = true
		}
	}
	out.State = status.ModelFailed
	switch failure := m.Failure(row.ID); {
	case m.paused:
		out.State, out.Words = status.ModelWaiting, "waiting for the models folder to become available"
	case p.Size > 0 && failure == "":
		from := w.Names[p.From]
		switch p.From {
		case library.Outside:
			from = "the download link"
		case library.Bucket:
			from = "the model bucket"
		}
		out.State, out.Size, out.Have, out.Speed = status.ModelComing, p.Size, p.Have, p.Speed
		out.Words = fmt.Sprintf("%d%% downloaded from %s", 100*p.Have/p.Size, from)
		if p.Speed > 0 {
			out.Left = min((p.Size-p.Have)/p.Speed+1, 1e7)
			out.Words += fmt.Sprintf(", %s/s, %s left", humanize.Bytes(uint64(p.Speed)), time.Duration(out.Left)*time.Second)
		}
	case slices.Contains(m.tooLarge, row.ID):
		out.Words = fmt.Sprintf("%s (%s needs %s more)", failure.Error(), volumeName, humanize.Bytes(uint64(w.Shortfall(m.Holding))))
		advice = w.cureOf(row, catalogue.DiskFull)
	case failure != "" && p.Try == row.Wanted && (m.ordered[row.ID] == "" || failure.Passes()):
		out.Words, advice = failure.Error(), w.cureOf(row, failure)
		out.Retrying = failure.Passes() && failure != catalogue.DiskFull && failure != catalogue.Unwritable
	case len(sums) > 1 && !sums[""]:
		out.Words, advice = "other machines have conflicting files with this name", cure.GiveDigest.Say(row.String())
	case len(sums) == 0 && row.Link == "" && !row.Kept && (!row.UsesBucket() || !m.readsBucket) && len(d.holders(w, m, row)) == 0:
		out.Words, advice = "no download link for this model, and no online machine has a copy", w.cureOf(row, catalogue.NoFile)
	default:
		out.State, out.Words = status.ModelWaiting, "queued for download"
	}
	return out, advice
}

// cureOf is what to do about a trouble of a model.
func (w World) cureOf(row catalogue.Model, t catalogue.Trouble) string {
	switch id := row.String(); {
	case t == catalogue.Gated:
		return w.GatedAdvice(row)
	case t == catalogue.NoPermission:
		return cure.ModelPermissions.Say()
	case t == catalogue.DiskFull:
		return cure.RoomForModels.Say()
	case t == catalogue.Unwritable || t == catalogue.Unreadable:
		return cure.MountModels.Say()
	case t.Passes():
		return cure.ModelRetried.Say()
	case row.Link == "" && !row.UsesBucket() || row.Wanted != 0:
		return cure.GiveLink.Say(id)
	case t == catalogue.WrongDigest:
		return cure.FetchOrAccept.Say(id, id)
	}
	return cure.FetchAnew.Say(row.String())
}

// Arrival is what somebody reads whose job waits for a model, and when the first machine should have it,
// zero if nobody knows. There are no words for a model that is neither wanted nor damaged.
func (d *Dispatcher) Arrival(w World, inJobs string) (words string, at time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	name, holdings := path.Base(inJobs), d.holdings(w)
	for _, row := range w.Models() {
		if !row.Matches(inJobs) || row.Wanted == 0 {
			continue
		}
		m := d.shown(w, row, holdings)
		if m.NeedsLink {
			return fmt.Sprintf("waiting for the model %s, which has no download link. This job can't start until your instructor adds one.", name), at
		}
		words = fmt.Sprintf("waiting for the model %s (%s)", name, m.Words)
		for _, c := range m.Copies {
			if ready := time.Now().Add(time.Duration(c.Left) * time.Second); c.Left > 0 && (at.IsZero() || ready.Before(at)) {
				words, at = fmt.Sprintf("%s has downloaded %d%% of %s and should be ready at about %s", c.Name, 100*c.Have/c.Size, name, w.TimeZone.Clock(ready)), ready
			}
		}
		return words, at
	}
	for _, m := range d.here() {
		for _, c := range m.Copies {
			if !c.Matches(inJobs) {
				continue
			}
			if row := w.Model(c.ID); row.Judge(c) != "" {
				return fmt.Sprintf("the model %s can't be used on %s (%s); tell your instructor", name, w.Names[m.Node], row.Judge(c).Error()), at
			}
		}
	}
	return "", at
}
