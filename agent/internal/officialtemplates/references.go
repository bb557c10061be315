package officialtemplates

import (
	"slices"

	"github.com/ahelme/comfyume/agent/internal/preview"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// referencesName is the name of the template that is derived from templates.KleinEdit.
const referencesName = "flux2_klein_image_from_references"

// addReferences lists the derived template before its original, unless this package's can't be adapted.
func (x *index) addReferences() {
	if _, err := x.workflow(referencesName, preview.Workshop{Library: &catalogue.Table{}}); err != nil {
		return
	}
	if at := slices.IndexFunc(x.entries, func(e Entry) bool { return e.Name == templates.KleinEdit }); at >= 0 {
		e := x.entries[at]
		e.Name, e.Title, e.Size, x.forReferences = referencesName, "FLUX.2 Klein: Image from References", 0, referencesName
		e.Description = "Makes a still in the film's shape from one or two references, such as a character and a place. " +
			"It is adapted from ComfyUI's Klein image edit template, and uses your Klein models if you have any."
		x.entries = slices.Insert(x.entries, at, e)
	}
}

// kleinModels returns the Klein models of which the fewest are missing, preferring distilled and then smaller ones.
func kleinModels(has func(catalogue.ID) bool) (best [3]templates.Model, missing int) {
	missing = len(best) + 1
	for _, edition := range [][2]string{
		{"4b-fp8", "4b"}, {"4b", "4b"}, {"9b-fp8", "8b_fp8mixed"}, {"base-4b-fp8", "4b"}, {"base-4b", "4b"}, {"base-9b-fp8", "8b_fp8mixed"},
	} {
		for _, vae := range []string{"flux2-vae", "full_encoder_small_decoder"} {
			models := []templates.Model{
				{Folder: "diffusion_models", Name: "flux-2-klein-" + edition[0] + ".safetensors"},
				{Folder: "text_encoders", Name: "qwen_3_" + edition[1] + ".safetensors"},
				{Folder: "vae", Name: vae + ".safetensors"},
			}
			lacking := slices.DeleteFunc(slices.Clone(models), func(m templates.Model) bool { return has(catalogue.ID{Folder: m.Folder, Name: m.Name}) })
			if len(lacking) < missing {
				best, missing = [3]templates.Model(models), len(lacking)
			}
		}
	}
	return best, missing
}

// workflow returns the content of a listed template.
func (x *index) workflow(name string, workshop preview.Workshop) ([]byte, error) {
	if name != referencesName {
		raw, _, err := x.files.Read(name + ".json")
		return raw, err
	}
	official, err := x.workflow(templates.KleinEdit, workshop)
	if err != nil {
		return nil, err
	}
	models, _ := kleinModels(workshop.Has)
	return templates.KleinReferences(official, models, x.links)
}
