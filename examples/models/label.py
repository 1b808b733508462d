"""Finds the ImageNet class of each file in pictures."""

from pathlib import Path

import timm
import torch
from PIL import Image

model = timm.create_model("resnet18.a1_in1k", pretrained=True).eval()
transform = timm.data.create_transform(**timm.data.resolve_model_data_config(model))
with open("labels.csv", "w") as labels, torch.no_grad():
    print("picture,class", file=labels)
    for picture in sorted(Path("pictures").iterdir()):
        scores = model(transform(Image.open(picture).convert("RGB")).unsqueeze(0))
        print(picture.name, int(scores.argmax()), sep=",", file=labels)
