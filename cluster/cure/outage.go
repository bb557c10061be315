package cure

// A server that participants or results depend on is gone.
const (
	StartGateway Cure = "Start the server that has the gateway role, or replace it and point the workshop's domain at the new one. To see the servers: `comfyume-agent node ls`"
	StartStorage Cure = "Start or add a server with the gateway or backup role. To see the servers: `comfyume-agent node ls`"
	FindLost     Cure = "The files return automatically if a server or backup target that has them is connected again. To list them: `comfyume-agent backup run`"
)
