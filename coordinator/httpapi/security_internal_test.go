package httpapi

import (
	"strings"

	"github.com/sheafgrid/sheaf/protocol"
)

// securitySchemes are the headers that say who asks. Those that a request needs together
// stand together in its security.
var securitySchemes = schema{
	"key":     inHeader(protocol.HeaderKey, "Public key of who signs, in base64url without padding"),
	"time":    inHeader(protocol.HeaderTime, "Cluster time in milliseconds, at most 10 minutes off"),
	"reading": inHeader(protocol.HeaderSignature, "Ed25519 signature of a reading, in base64url without padding: of the lines `sheaf read 1`, cluster id, path without the query, and the time, each with a newline"),
	"upload":  inHeader(protocol.HeaderSignature, "Ed25519 signature of an upload, in base64url without padding: of the lines `sheaf upload 1`, cluster id, and digest of the blob, each with a newline"),
	"metrics": schema{"type": "http", "scheme": "bearer", "description": "What the file metrics-token of a coordinator's data folder says"},
}

func inHeader(name, about string) schema {
	return schema{"type": "apiKey", "in": "header", "name": name, "description": about}
}

// security lists the ways to be allowed an operation. An empty list, or an empty way, needs
// no header.
func (o operation) security() []schema {
	all := []string{}
	reading := schema{"key": all, "time": all, "reading": all}
	switch {
	case o.route == "GET /metrics" || o.route == "GET /health":
		return []schema{{}, {"metrics": all}}
	case o.anyone:
		return []schema{{}, reading}
	case o.signed == byUploader:
		return []schema{{"key": all, "upload": all}}
	case o.signed == "" || o.signed == inFrame:
		return []schema{}
	}
	return []schema{reading}
}

// refusal names the form in which an operation is refused.
func (o operation) refusal() string {
	_, path, _ := strings.Cut(o.route, " ")
	switch {
	case path == protocol.PathRequests:
		return "Frame"
	case o.answer == html:
		return "Page"
	case !strings.HasPrefix(path, "/v1/") || path == protocol.PathLive:
		return "Text"
	}
	return "Refusal"
}
