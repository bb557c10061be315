package backups

import (
	"context"
	"errors"
	"path"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/importv1"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/backup"
)

// modelsFolder is where a manifest lists models.
const modelsFolder = "_models"

// bringModel restores a participant's own model, whose path is FOLDER/USER/NAME, as if they had uploaded it.
func bringModel(ctx context.Context, im *importv1.Import, v *backup.Vault, f importv1.File) (importv1.Place, error) {
	known := false
	im.Machine.People(func(t *people.Table) { _, known = t.Person(f.User) })
	if !known {
		return importv1.Place{}, cluster.Errorf(cluster.NotFound, "there is no user %q: %s", f.User, cure.AddUser.Say(f.User))
	}
	folder, _, _ := strings.Cut(f.Path, "/")
	name, ext := path.Base(f.Path), path.Ext(f.Path)
	for _, name := range []string{name, strings.TrimSuffix(name, ext) + " (" + im.Mark + ")" + ext} {
		id := catalogue.ID{Owner: f.User, Folder: folder, Name: name}
		existing, place := im.Machine.Catalogue().Model(id), importv1.Place{Path: path.Join(folder, id.InJobs())}
		if existing.Version == 0 {
			return place, storeModel(ctx, im, v, id, f.Ref)
		}
		if place.Already = existing.SHA256 == f.Ref; place.Already {
			return place, nil
		}
	}
	return importv1.Place{}, cluster.Errorf(cluster.Conflict, "%s has other models with this name and its restored name; remove one of them", f.User)
}

func storeModel(ctx context.Context, im *importv1.Import, v *backup.Vault, id catalogue.ID, ref cluster.Ref) error {
	body, size, err := v.OpenBlob(ctx, ref)
	if err != nil {
		return err
	}
	stored, _, err := im.Blobs.Put(ctx, body, size)
	if err = errors.Join(err, body.Close()); err != nil {
		return err
	}
	if stored != ref {
		return cluster.Errorf(cluster.Invalid, "the backup's copy is corrupt")
	}
	return cluster.Commit(ctx, im.Propose, &catalogue.Put{Model: catalogue.Model{
		ID: id, Facts: catalogue.Facts{Size: size, SHA256: ref, Witness: catalogue.ByUpload},
		AskedBy: id.Owner, Wanted: time.Now().UnixMicro(), Keep: true, Kept: true,
	}})
}
