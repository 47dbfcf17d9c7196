"""Runs a repro script where boto3 is not installed: `without_boto3.py SCRIPT ARGUMENTS...`.

boto3's low-level client passes JSON through unchanged, so a few lines stand in for it. tools/measure/repro/run.py uses the
real one.
"""

import http.client
import json
import runpy
import sys
from types import SimpleNamespace

HEADERS = {
    "Content-Type": "application/x-amz-json-1.0",
    "Authorization": "AWS4-HMAC-SHA256 Credential=x/20260101/us-east-1/dynamodb/aws4_request, SignedHeaders=host, "
    "Signature=0",
    "X-Amz-Date": "20260101T000000Z",
}


class ClientError(Exception):
    def __init__(self, response):
        self.response = response


class Client:
    def __init__(self, service, region, endpoint_url, config, **credentials):
        assert config["retries"]["total_max_attempts"] == 1
        self.address = endpoint_url.removeprefix("http://")
        self.prefix = "DynamoDB_20120810." if service == "dynamodb" else "DynamoDBStreams_20120810."
        self.hooks = {}
        self.meta = SimpleNamespace(events=SimpleNamespace(register=self.hooks.__setitem__))

    def __getattr__(self, name):
        def call(**params):
            api = "".join(word[0].upper() + word[1:] for word in name.split("_"))
            connection = http.client.HTTPConnection(self.address, timeout=90)
            request = {"body": json.dumps(params)}
            self.hooks["before-call"](params=request)
            self.hooks.get("before-send", dict)()
            connection.request("POST", "/", request["body"], {**HEADERS, "X-Amz-Target": self.prefix + api})
            response = connection.getresponse()
            body = {**json.load(response), "ResponseMetadata": {"HTTPStatusCode": response.status, "HTTPHeaders": {}}}
            connection.close()
            if response.status != 200:
                raise ClientError({**body, "Error": {"Code": body["__type"].split("#")[-1]}})
            return body

        return call


class Session:
    client = Client

    def __init__(self, botocore_session=None):
        pass

    def get_component(self, name):
        return SimpleNamespace(set_parser_defaults=dict)


module = SimpleNamespace(Session=Session, get_session=Session, xform_name=str, Config=dict, ClientError=ClientError)
module.ConnectionClosedError = http.client.RemoteDisconnected
module.ResponseStreamingError = http.client.IncompleteRead
names = ["boto3", "botocore", "botocore.config", "botocore.exceptions", "botocore.session"]
sys.modules.update(dict.fromkeys(names, module))
sys.argv.pop(0)
runpy.run_path(sys.argv[0], run_name="__main__")
