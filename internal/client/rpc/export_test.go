package rpc

// UploadInParts is Client.UploadObject with a given part size.
var UploadInParts = (*Client).uploadObject
