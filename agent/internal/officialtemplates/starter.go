package officialtemplates

import (
	"slices"

	"github.com/ahelme/comfyume/agent/internal/preview"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/operations"
)

// starter returns the name of the smallest text-to-image template that the running ComfyUI version
// supports, or "". The version is "" while it is unknown.
func (x *index) starter(version string) string {
	var best Entry
	for _, e := range x.entries {
		supported := version == "" || operations.CompareVersions(e.MinVersion, version) <= 0
		smaller := e.Size > 0 && (best.Size == 0 || e.Size < best.Size)
		if supported && smaller && isPlainTextToImage(e) && runsOnAnyGPU(x.models[e.Name]) {
			best = e
		}
	}
	return best.Name
}

// isPlainTextToImage rejects input files and further tags, such as a fixed style or a quantised model.
func isPlainTextToImage(e Entry) bool {
	const wanted = "Text to Image"
	isSpecial := func(tag string) bool { return tag != wanted && tag != "Image" }
	return !e.loadsFiles && slices.Contains(e.Tags, wanted) && !slices.ContainsFunc(e.Tags, isSpecial)
}

// runsOnAnyGPU rejects FP8 models, which reportedly fail on a Mac, and paid templates, which list no models.
func runsOnAnyGPU(models []catalogue.ID) bool {
	return len(models) > 0 && !slices.ContainsFunc(models, func(id catalogue.ID) bool { return preview.IsFP8(id.Name) })
}
