package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// ModelCause holds the two kinds for one problem with a model. Required is the failure that applies while
// the problem stops a visible template from running, and Other is the warning that applies otherwise.
type ModelCause struct{ Required, Other *Kind }

// Is reports whether a problem is of either kind.
func (c ModelCause) Is(p status.Problem) bool { return c.Required.Is(p) || c.Other.Is(p) }

func declareModelCause(k Kind) ModelCause {
	k.Level, k.Blocks = status.Warn, status.BlocksSomeJobs
	required := k
	required.Code, required.Level, required.Steps = "required-"+k.Code, status.Fail, append([]string{"models"}, k.Steps...)
	return ModelCause{Required: declare(required), Other: declare(k)}
}

var (
	chooseLink    = action("model-link", "models.download", "Choose a link")
	downloadAgain = action("download-model", "models.download", "Download again")
	openLicence   = action("open-link", "", "Open licence page") // the producer sets its Link
)

// Problems with access to a gated model. Name is the connection, and Value is the site's name.
var (
	ModelTokenMissing = declareModelCause(Kind{
		Code: "model-token-missing", Check: "templates", Title: "A model needs a token", Steps: []string{"{name}"},
		Summary: "A {value} token is needed to download {label}.",
		Advice:  "Accept the model's licence, then add a token from the same {value} account.",
		Button:  action("edit-connection", "connections.save", "Add token"), Alternative: openLicence,
	})
	ModelTokenRejected = declareModelCause(Kind{
		Code: "model-token-rejected", Check: "templates", Title: "{value} token rejected", Steps: []string{"{name}"},
		CausedBy: []*Kind{TokenRejected},
		Summary:  "{value} no longer accepts your token, so {label} can't be downloaded.",
		Advice:   "Create a new token on {value} and save it on the Connections page. The download then resumes automatically.",
		Button:   action("edit-connection", "connections.save", "Replace token"),
	})
	ModelAccessUnchecked = declareModelCause(Kind{
		Code: "model-access-unchecked", Informational: true, Check: "templates", Title: "Checking access to a model",
		Summary: "{value} refused the download of {label}.",
		Advice:  "Your token is being checked, which takes a few seconds.", NoButton: clearsAutomatically,
	})
	ModelLicenceNeeded = declareModelCause(Kind{
		Code: "model-licence-needed", Check: "templates", Title: "Model licence not accepted",
		CausedBy: []*Kind{TokenRejected},
		Summary:  "Your {value} account doesn't have access to {label} yet.",
		Advice:   "Sign in to {value} with the account that created your token, and accept the model's licence. Access is checked again every minute.",
		Button:   openLicence,
	})
)

// Other reasons why a model can't be downloaded.
var (
	ModelLinkMissing = declareModelCause(Kind{
		Code: "model-link-missing", Check: "templates", Title: status.NoModelLink,
		Summary: "There is no download link for {label}.",
		Advice:  "Find the model on Hugging Face or Civitai, and add the address of its page.",
		Admin:   cure.GiveLink, AdminArg: "{model}", Button: action("add-model-link", "models.download", "Add link"),
	})
	ModelDownloadFailed = declareModelCause(Kind{
		Code: "model-download-failed", Check: "models", Title: "A model can't be downloaded",
		Summary: "The download link for {label} didn't provide the expected file.",
		Advice:  "Choose another link for the model, or try the download again.",
		Button:  chooseLink, Alternative: downloadAgain,
	})
	ModelDownloadDelayed = declareModelCause(Kind{
		Code: "model-download-delayed", Informational: true, Check: "models", Title: "A model download is delayed",
		Summary: "The download site for {label} is busy or not responding.",
		Advice:  "The download will be retried automatically.", NoButton: clearsAutomatically,
	})
	ModelDiskFull = declareModelCause(Kind{
		Code: "model-disk-full", Check: "models", Title: "{node} cannot download a model",
		Summary: "There isn't enough disk space on {node} for {label}.",
		Advice:  "Remove models that you don't use. The download then resumes automatically.", Button: viewModels,
	})
	ModelVolumeFull = declareModelCause(Kind{
		Code: "model-volume-full", Check: "models", Title: "The shared volume is too full",
		Summary: "There isn't enough space on the shared volume for {label}.",
		Advice:  "The missing models need {value} more. Enlarge the volume, or remove models that you no longer need. The download then starts automatically.", Button: viewModels,
	})
	ModelFolderUnwritable = declareModelCause(Kind{
		Code: "model-folder-unwritable", Check: "models", Title: "{node} cannot download a model",
		CausedBy: []*Kind{ModelsFolderMissing, VolumeReadOnly},
		Summary:  "The models folder on {node} is missing or read-only, so {label} can't be saved.",
		Advice:   "Ask your administrator to check the models folder on that machine.", NoButton: needsAdministrator,
	})
)

// Problems with a model's file.
var (
	ModelCopyUnreadable = declareModelCause(Kind{
		Code: "model-copy-unreadable", Check: "models", Title: "{node} cannot read a model",
		CausedBy: []*Kind{ModelFileUnreadable},
		Summary:  "ComfyUI on {node} can't read {label}.",
		Advice:   "Ask your administrator to check the permissions of the models folder on that machine.", NoButton: needsAdministrator,
	})
	ModelCopyCorrupt = declareModelCause(Kind{
		Code: "model-copy-corrupt", Check: "models", Title: "{node} has a corrupt model",
		Summary: "The copy of {label} on {node} is corrupt or incomplete.",
		Advice:  "Download the model again, or remove it if you don't need it.", Button: downloadAgain,
	})
	ModelOriginalUnusable = declareModelCause(Kind{
		Code: "model-original-unusable", Check: "models", Title: "One of your model files can't be used",
		Summary: "Your copy of {label} can't be used: {value}.",
		Advice:  "It stays until you replace it with a new download. If it is another version that you want to use, choose Accept file as is from the model's menu.",
		Admin:   cure.ReplaceOriginal, AdminArg: "{model}", Button: action("replace-model", "models.download", "Replace file"),
	})
	ModelCopyDiffers = declare(Kind{
		Code: "model-copy-differs", Level: status.Fail, Blocks: status.BlocksSomeJobs, Check: "models", Title: "{node} has a corrupt model",
		Summary: "The copy of {label} on {node} is not the expected file.",
		Advice:  "Download the model again. If you replaced the file on purpose, choose Accept file as is from the model's menu.",
		Admin:   cure.FetchOrAccept, AdminArg: "{model}", Button: downloadAgain,
	})
	ModelConflict = declareModelCause(Kind{
		Code: "model-conflict", Check: "models", Title: status.ModelNameConflict,
		Summary: "There is a name conflict for {label}: {value}.",
		Advice:  "Choose one link to use everywhere. To keep both files, give one a different name in its template.", Button: chooseLink,
	})
)

// ModelRequested has the participant's username as its Value.
var ModelRequested = declare(Kind{
	Code: "model-requested", Level: status.Warn, Title: "Model requested",
	Summary: "The participant {value} has requested {label}.",
	Advice:  "Check the model's link. Download the model to approve the request, or remove it to decline.",
	Admin:   cure.AnswerAsk, Button: viewModels,
})
