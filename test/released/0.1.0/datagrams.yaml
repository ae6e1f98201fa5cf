# What 0.1.0 made of ../messages.ts. The datagrams are the results of `Envelopes.pack`, in base64.
# The key is 32 bytes of 1.
encrypted:
  directPing:
    - SAEU5Jjw0g6h/bOC8zm60GxyptdJB1uwydUjEEUrP1ktiFhMOprFK5Cb6YwueFlnmVIPn8c4NNydz1La7miKjqVpLI8t
      0Z+TJdsz24OFDycmVCc8ocxRy6o8IXcPQsd4s5CrsmSLN6I5cRBXEig2
  ping:
    - SAGIEt1wiRxosM3Ygal6pBUWWO/qffKeOes3sjBUP0chr1sseZtt6wTR+0Qk0H2BR69JiFNulVzqE3VTnGSWlxOB9Hre
      I/O+/JIhS1/w/0zhT6LP2Dp49/+ApcR1UDF54KTNJlSovZ96zUhJdRugok+Y+SO/GRmjbx4Brw==
  pingReq:
    - SAGjJ3SAmA6D7adQa1PDRdc5P0KKMfOjflUt2J9xNx8C/Jn4BvangERsv5j0DwWDZi3FCKFLVaWGTfVybDSyrZeoWxBv
      VkcTlvEQZuzTvu7pFC/xjJNcNhfvLs92Ml2Ab0drKhLMvkn43n8l+Y6xITj/IEsdJAEWZ38A2WB9Xg==
  ack:
    - SAHgFyleq61d511gi/wENA/ZOETKF1e9mEgmSIm2tLNGc2WQVNXbe6igSp/JRMXmgSaBRrrvAgtNFvE66wuRpovToW0I
      OsRJl2EDj6hDUnjUVyMR+BEgVW4kjXvQVTdDCubOzQLpFiFfOKqRtcrmJttyqLX+V0z9+qJz9cKzXfbc7E/FakL7YGsT
      6qMCxIpSUcnBf12+f4qaVR5V
  gossip:
    - SAFtJ/nspM/OQLZtIwiHuBitwXXZipoG7wfu9SzVh8he1pqpn39ZW54DnMCoX0AJNkYR0FcgK2vYE4wW0ZLOD8r+zDrz
      ysm2A3NrF2q6XdZ2syNS68BTbWeDnF4gzWH3PPBPE9W8zndz340YADmXEMmYkvmb+XLgV/ikaDWAi2Qf8UuYV1PNJETU
      kiJAjPz3keyUHe+WuhqbL9iGg2KX67qibMJIV3TCowvwydzuhPd9PXU5pux6eVYb/cA9Q3PdWR6yYUDy7B/9/2k2j3uU
      OON4PMdEwzHZqS6wnZvC0+QZzUu5kukVtwN2CBpqGMCaYenxajj8g9q/gUqN4S29pfCrMkeQtfuALtfcYPiaDxMIUWoE
      OGneaW7hL7JSKc9puSCT6Ekrt0/589JLVoL4QeRjk4OkDuUp0G086rOCB4qYYBkCspnnp7va6Ett+bufTnBOJecTnYjD
      DuoNGHs7h24iHC4fTe6XzBgugJLfus0REFEdeOgTe/RQX5ek38geongTaTACwFVaz+iZrxOyxokbczHazTuzwAf/iIOd
      R7c=
  pull:
    - SAGm4EXZ4t69p3BLlKsy4QbmNOxF0uC4Wpb/m09aDJBBVRuUgbHV/fhHv8Nja3Z49Oo6bafG/McTXeQct1TtReVGN9cs
      /zs/w+/w7Szg1ZtRlnpVAwQbJEdnhLs4WMM72vmVJ4CUksDIXRRbz6u/L2ZgO8y8rO1DGg==
  update:
    - SAGWVllx9Cpg62B0WKaG3EaPzT8wWyQXf9vmE2Gg0iAJgXvNz6q+snNpfJMM/01MC1AmbMhZjgzgQZYE0uv/nX/tq0t+
      Z1OOST+bUOGrdzValj5tSDMqZxJX6yD+xXrhTVn2TkkCPvsPtzdocOBBwKLzJL+swGA//sE1HckcV35L4SsUQw3GokL1
      L78SH5rFOX2FFZx4/4sMcRnGcZCXpInVdZ3hdDqlOq3NDKGGdHfw7+XkHfDBdWTulYjKVnpjVly/OQUcmIFiFbS5Nsas
      z7c1prDzE8BjiXJmMefJBMCVseqTJ+MN0MhUIPz7BVq/1dG/jxe8l+KFai7ZfYyU2h/JKdihDnJZdyhkN9M50WxS0PAM
      b1t5U8iSxkCQIMYqzrlIvd9pCvokDIhfDNZoRo35gmFn8HoqbP7gkjCe6nYWFqsovOIuXPqOw7uxkAaMHPhL7Vwu+q3M
      0pPBlCpt69AzdT+ZCN0TvMVro3G8Ws2Dlv6iEtwBCsygSw5ySB//75oXS+EGyrALR22KtT6LNExfiPOEGYNFRNxnR6De
      j1dOpET4t5UPUoIV9RFbAwfLc0/ZJVQ0VmFDzRTZYkhKGHeT4H5Pkd/YDOt9ciXRB7Q1R8bJwlalFoFmwzzeZtlgWlZi
      TXTISFhi9KFBI5171DbUAVYEOpDhy8lSE32+hwSAe1d1WKQOxL5Z5ShTMWenQFtKrL+n2WZT3cpNBmZHzRUuB8eoveTY
      jDakoQa7jLCO/aVYrRKSf9aVzOlXt0eJig+Q5ZV1va8mpGsQ0Or8OJg+JFAipvb5tAG0+E/Rz2Zq6xUc1ydgTxH74OZq
      0lUvJUwDWXfWZcuKHC/SxKSsEIZxvFWohYZLjtc1zMSEmZjvtMx2Q10fy7J9/HVOUJLjz0EshZBl7yUY1ksuCs81rwgz
      9KOqiKXWr/0zb0iYy9aXShLfZE6TIVx+LhdJPQ9yZqAoaRMGsVcp6OtilkjPZG3YEPpbFUwtvkVwzBFaNIKUiBQfEYV8
      E8fmOfQ6TdOiHkjwkeXXwH5Qy+W5DrpZ6z9tv9ehwB8Nzpu5hEp55/Cg0e/qF0tLzYJt1Mr/ZTPDCzr4p4U8W/8BlcGO
      gfRB4SCd68SnElVVLIi63nxzx75A6HOXMDGBsFDD1QuKOcobBiS09VJ+jEXbBZIXGyEbdekRF8m4TIiEnpehnOOAflnp
      4xM1wfTBDu6gecym7CS1OOnNDiNpOMTEoYT1u6EqShqtUCsrmB/Dfqi2m1DCgf5PC9plCpKgDNT09WMJsPDibeSIwlqs
  longUpdate:
    - SAGdefAGzGRrokO2LbFLKaCnn9+mgXnJPjgv4lu+m3FsoyX/dRPdFoadu6Y8e4KnHuQmAgEmEoJdErexMRhvFvdu2ctq
      VUcuhsoOj+hYDVUB6Amk5YUQl3DoSJ8U2RHXiD16n8xf0P7ydlvghutd/Tqgv18qc5IwrQyn2aMe2BsCjvwIkaPv8/Is
      Mp7Nr/8gji96nz7toJUhg6g6M/LMXDtHaMNK29BCWd0cr8z/HHN86FzAwSriBJH1Q711WNFKyirM9zLynNbprRUA8W9L
      /PpPXp412zt4DCkMX8lXyNz4zJa8pTXgZ06F5hS11CsllzLRxZ8lBt2ZP27tLMoeXzQT3Y4TxtRatLQWaKE+IjoxYdzN
      Sv75p88SoKRv4ylmZTrAilpnm1O3I0kKYcxdDQyme6xg7Ex1HpzPc3lxxoaMZIPLfD8FM0+YqTZ8FdCVCqukDAVT+2ke
      Zan9z3uQJOzrjwqIS21g8/0aQYlnErw7NxP6tpcftmp+s+g2ogL/FIcK7mwsajYJhrULFbaJ9gVBOGu4AXNVTT4u6dfY
      9hI3v5fSvSdKyUVpnVgeO/yZ/yX9U18VgY/jJeyB7so/8XsoXtCn9/wZ3JkJ+KdJ2d3PeAThP87Og/uqn8U3AgRQIqUC
      7hhO4oK2COQEaKZX1hIcssTv3HgZxfbDmB5J5y5exX15PnUI/5fRpbZLMHXj7p4cb/srhgZ7WOY3N5RFlCingzAegIti
      oIorkzb/apqty1ROb1reqy+KwvERKeq0vfO8TLekJ1nI9nlhX2wNlTO9p8/Slxz2koVOKbyRQXzjx79u1iKOA8xliGSC
      NiQzoYaA75GK8k7wpOrL9bLLf7x7jQolak5Sl6RAN8egJBEtCpge6LHNpOjY7a5nO09a3Jg3p+1Z5qccLPW5zdeqdR14
      Y+ZZy34AZXlNgJPBkSyu8ePECs3d9dLS700RG41W9Kxgxeu4qEaiTU6AGtqhBW4vNFdQJKreivIScvKv6lLrBsKipMCj
      O6i+x0rlr5hO9VkRBrfKpCbwdKrtyHJooO6rp4JdUfjBmiLafCV3VoUT4bWhZg+AZKHSjxtWFHKtJDGBEB+o3Bbs8H90
      R9QOq4lSmSGk760vZr7Of74wERgKbwji9EsUvwXQ3JWoagH9MF3xM/rC7xF3yM8Z+lv1QL1CAV3m151hzr0dfTxjPQhc
      /VOJXzF9FutPzL2/up/5f+5bfN20M83P5tjkmk2WzvIuOPKqqvt9FfDqdqZUaVLAaf9Ko/G8ooixaN1Q8OgeCJ7P7Q7V
      3rQDqk1zxfSRe63LfZkarkp6cHJZkuQyeoD0rHWSSU/jdWAbIMlX8uJsy2RLkJRb2oAA/K9jvTIsmTMseudTJpPs226o
      RwEE7NP6kF2L25w5j9bHHNtzgLPzt4D8Kkq2L2lMe6UkDt8PObK8fgxxKxH/PlGNIrp4Iqz5xwb5gXAeN6SyxrSNNpvB
      pN80aQ+EdHapFGB+HeVQtGlTxNLzTo0BBiHvMg/c0pC2l5NCyH0BMtnBng11e3Bcrpv2Roh3i3XjS6ZJ2TAM8LRf6mL/
      aLI9vwuzETguCRSXPzje
    - SAFjKB80IGxFL843KrCNfZLpkt/+LeVg5/0tdgBBGP8QIzXcczlXSEHNPVZopP00UbTNcunJedI4tWME8pfMhJPnE0xn
      cecQcnXHxodJeNKciKT/K9oLa+mVkhbjVtJqKLDr+fKYKW6yDvbrGA18hLoJYsHQSQ54a8LGjIeoChF6Hgul033rbWiY
      FbCVQt8hIua+03Qmm1d7cCNFAUsgRt09nhhq6NTaRCuhe/NsIMqkVru6IOvP0lbSssJ1t8l+ZPH1BJbZ/usf8UYPe3dS
      /wouWWfpJhvk6ZL3wMnZ0MjefS01twnpV4oR3ZCkZfn6pZu72QDi2+azjCbbsFgj187BLEKnP9dBfMzzUB1TxnlJV7XI
      B43TKy1pvBp1Ey84jTruDt0UeZQjgwZTpXbwEoJ4gnyTyopyBiWnF5a/l3kMSKED+E/2IH6yfHjWgfrzNYbdpQ63INpj
      2Ycf01nX3shRJAk0xsDcYyjh4b9FGOaadscNmI6E5pVi7kMHD3WX+aERzPFj3+PlJ8o1n8J6GiHUdemFzUlb+TARW114
      BF86Q6Rf5dAFbyrsXUukM0HcP1lOlIF63DhC6RrFc+gVD/STYlSwRF6yZxr0GmFgtVUChjpkgTc1tewhsoi/qAR0ifl9
      O7o5EnJ2ftfMo9fz4mnfAYkEKFWz1iSF2GGEg/jKkrDoBzAsZmTj32Af6tFeiIALcVCS6ExKODiBB5T1jILtHCVVkBgK
      ms8kKY47w6P3W2d7qr8V6ywTo82nZhuC4AdOS/5NI5RRvUMXi/XIWUkLQvaZjDx+6GTERfuAcVfl7X5AIYoELPJ8Cwqc
      vSfxqMu9jN8RB0In+Hegx4oTf8Uw0jvPlc84rq1DshTdISzbL/lSp9dYqZ+NahtdeOeJ0gmKhkMekJRj3saOmNzGpESR
      awxfUxbm8hEporfCYNh/J10+zVPeuvdBFyfl8WXv4THcu9mw/grQpB+UQ9698BPzS5icjGOdKOxVOoKyQffXYMSWrbFS
      CITQhpmxSHH1JuohfEbdhdQXSlBF7trEx+KhS3O2cDCFo/n2AhLH1jaUG+dxAWQ+ACm0g0lejWRC+hNMbr2fzJGUPK6x
      DnMnAMTVKhsxxuIhHE97d+YdbWCVQL/aPvdVJRIx+/ftGVNcvGRaZQ8ByQXIMHTf/OE7iDIefUATPw35a0UWw2WTBL0M
      lRkrhHGy6950bymbLly1INoHefMiHPLYFiLu5h0vPl/IQqCmZFkX3jwIqt8FotUP92Ljfunc/7eQj801wgsgklmRbUJs
      NbI6QwNG7ebQRQBmFWpf4jQ3SVfwdt1DLPYREfYeAAj4VOT7CbIy8L3xyZAXMo9XNa+jN39mGtW4
plain:
  directPing:
    - SABeLRdyAAAAAXsicmVhZHMiOjEsInNlbmRlciI6ImEiLCJyZWNvcmRzIjpbXSwiYm9keSI6eyJraW5kIjoicGluZyIs
      InNlcXVlbmNlIjoxfX0=
  ping:
    - SAAU5JjwAAAAAXsicmVhZHMiOjEsInNlbmRlciI6ImEiLCJyZWNvcmRzIjpbXSwiYm9keSI6eyJraW5kIjoicGluZyIs
      InNlcXVlbmNlIjoxLCJvcmlnaW4iOiJjIn19
  pingReq:
    - SADSDqH9AAAAAXsicmVhZHMiOjEsInNlbmRlciI6ImEiLCJyZWNvcmRzIjpbXSwiYm9keSI6eyJraW5kIjoicGluZ1Jl
      cSIsInNlcXVlbmNlIjoyLCJ0YXJnZXQiOiJiIn19
  ack:
    - SACzgvM5AAAAAXsicmVhZHMiOjEsInNlbmRlciI6ImEiLCJyZWNvcmRzIjpbXSwiYm9keSI6eyJraW5kIjoiYWNrIiwi
      c2VxdWVuY2UiOjMsInRhcmdldCI6ImIiLCJvcmlnaW4iOiJjIiwiZGlnZXN0Ijo0MDAwMDAwMDAwfX0=
  gossip:
    - SAAmYLhgAAAAAXsicmVhZHMiOjEsInNlbmRlciI6ImEiLCJyZWNvcmRzIjpbeyJub2RlIjoiYSIsImluY2FybmF0aW9u
      IjoxNzY3MjI1NjAwMDAwLCJzdGF0ZSI6ImFsaXZlIiwiaXNEb3duIjpmYWxzZSwidmVyc2lvbiI6NX0seyJub2RlIjoi
      YiIsImluY2FybmF0aW9uIjoyLCJzdGF0ZSI6InN1c3BlY3QiLCJpc0Rvd24iOmZhbHNlLCJ2ZXJzaW9uIjo2fSx7Im5v
      ZGUiOiJjIiwiaW5jYXJuYXRpb24iOjMsInN0YXRlIjoiZGVhZCIsImlzRG93biI6dHJ1ZSwidmVyc2lvbiI6N30seyJu
      b2RlIjoiZCIsImluY2FybmF0aW9uIjo0LCJzdGF0ZSI6ImxlZnQiLCJpc0Rvd24iOmZhbHNlLCJ2ZXJzaW9uIjowfV0s
      ImJvZHkiOnsia2luZCI6Imdvc3NpcCIsIndhbnRzUmVwbHkiOnRydWV9fQ==
  pull:
    - SACIEt1wAAAAAXsicmVhZHMiOjEsInNlbmRlciI6ImEiLCJyZWNvcmRzIjpbXSwiYm9keSI6eyJraW5kIjoicHVsbCIs
      InB1Ymxpc2hlcnMiOlsiYiIsImMiXX19
  update:
    - SACJHGiwAAAAAXsicmVhZHMiOjEsInNlbmRlciI6ImEiLCJyZWNvcmRzIjpbXSwiYm9keSI6eyJraW5kIjoidXBkYXRl
      IiwidXBkYXRlIjp7InB1Ymxpc2hlciI6ImEiLCJiYXNlIjo0LCJ2ZXJzaW9uIjo1LCJpbmZvIjp7ImlzU3luY2VkIjp0
      cnVlLCJoYXNRdW9ydW0iOnRydWUsImlzU3RvcHBpbmciOmZhbHNlLCJpZ25vcmVzQ29yZG9uIjp0cnVlLCJoYXNMb3N0
      S3ViZVByb3h5Ijp0cnVlLCJpbnRlcmZhY2VzIjpbeyJuYW1lIjoiZXRoMCIsIm1hYyI6IjAyOjAwOjAwOjAwOjAwOjAx
      IiwiYWRkcmVzc2VzIjpbIjE5Mi4wLjIuMS8yNCIsIjIwMDE6ZGI4OjoxLzY0Il0sImhhc0lwdjYiOnRydWUsImlzU2Vj
      b25kYXJ5IjpmYWxzZSwiaXNOZXciOnRydWUsImZvcm1lciI6eyJhZGRyZXNzZXMiOlsiMTkyLjAuMi4yLzI0Il0sImhh
      c0lwdjYiOmZhbHNlfX0seyJuYW1lIjoiYnIwIiwibWFjIjoiMDI6MDA6MDA6MDA6MDA6MDEiLCJhZGRyZXNzZXMiOltd
      LCJoYXNJcHY2IjpmYWxzZSwiaXNTZWNvbmRhcnkiOnRydWUsImlzSG9zdE9ubHkiOnRydWUsImlzTG9zdCI6dHJ1ZX1d
      LCJtYWNzIjpbIjAyOjAwOjAwOjAwOjAwOjAxIl19LCJjbGFpbXMiOlt7ImFkZHJlc3MiOiIxOTIuMC4yLjEwIiwic3Rh
      dGUiOiJwZW5kaW5nIiwidGVybSI6MTc2NzIyNTYwMDAwMH0seyJhZGRyZXNzIjoiMTkyLjAuMi4xMSIsInN0YXRlIjoi
      bGVhZGVyIiwidGVybSI6Mn0seyJhZGRyZXNzIjoiMTkyLjAuMi4xMiIsInN0YXRlIjoicmVsZWFzaW5nIiwidGVybSI6
      Mywic3VjY2Vzc29yIjoiYiJ9LHsiYWRkcmVzcyI6IjIwMDE6ZGI4OjoxMyIsInN0YXRlIjoiY29uZmxpY3QiLCJ0ZXJt
      Ijo0LCJtYWMiOiIwMjowMDowMDowMDowMDowMSJ9LHsiYWRkcmVzcyI6IjE5Mi4wLjIuMTUiLCJzdGF0ZSI6ImZvcm1l
      ciIsInRlcm0iOjV9XSwicmVtb3ZlZCI6WyIxOTIuMC4yLjE0Il19fX0=
# `digestOf` the records of the gossip.
digest: 354212840
# The token of a probe whose random numbers are 0.5, and the replies of `LEADERS`, in hex.
tokens:
  probe: "4865808080808000000000000000"
  replies:
    - "48657f7f7f7f7f01020000000001"
    - "48657f7f7f7f7f02020000000001"
    - "48657f7f7f7f7f04020000000001"
