package cure

// Gated models, and links that are being compared.
const (
	ConnectHub      Cure = "Accept the model's terms at %s and add that account's token on the Connections page. The download then starts automatically."
	AcceptLicence   Cure = "Accept the model's terms at %s with the account that is on the Connections page, and test the connection there. The download then starts automatically."
	ReplaceHubToken Cure = "Create a new %s token and save it on the Connections page, or in the server's environment if it is set there."
	UploadGated     Cure = "Participants' own links can't use the workshop's accounts. Download the file to your computer, then upload it."
	AwaitComparison Cure = "The files are compared automatically, and that template can't run until they match. To decide now, choose one file for every template in the list of models."
)
