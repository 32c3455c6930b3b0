package client

// UploadInParts is Client.UploadObject with a given part size.
var UploadInParts = (*Client).uploadObject
